import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, apiEvents, asApiError, post } from "./api";
import type { Formats, KafkaRecord, OffsetRange, Position, Records } from "./types";

export interface SearchRequest extends Formats {
  topic: string;
  partitions?: number[];
  from: Position;
  contains: string;
  where: string;
  readCommitted: boolean;
}

export interface SearchState {
  records: KafkaRecord[];
  remaining: OffsetRange[];
  searched: number;
  /** Offsets that a live tail passed over because they arrived too fast. */
  skipped: number;
  /** Offsets that read_committed leaves out because of an open transaction. */
  unstable?: number;
  /** Offsets that were deleted before the search reached them. */
  deleted?: number;
  /** Records that the filter could not search, because they could not be decoded. */
  undecoded: number;
  undecodedReason?: string;
  running: boolean;
  /** Why the search lacks partitions. */
  omitted?: string;
  /** The matches so far. The list has only the last recordsMax. */
  found: number;
  /** Every selected offset was searched. */
  complete: boolean;
  warning?: string;
  error?: ApiError;
}

export const recordsMax = 1000;
const pageRecords = 50,
  tailRecordsMax = 200,
  tailIntervalMs = 1000;
// After this many steps of about two seconds, the user has to ask for more.
const stepsMax = 10;

const initial: SearchState = {
  records: [],
  remaining: [],
  found: 0,
  searched: 0,
  skipped: 0,
  undecoded: 0,
  running: true,
  complete: false,
};

export const offsetsIn = (ranges: OffsetRange[]) => ranges.reduce((total, r) => total + r.to - r.from, 0);

type Update = (change: (old: SearchState) => SearchState) => void;

const addUndecoded = (old: SearchState, page: Records) => ({
  undecoded: old.undecoded + (page.undecoded ?? 0),
  undecodedReason: old.undecodedReason ?? page.undecodedReason,
});

async function scan(request: object, ranges: OffsetRange[] | undefined, signal: AbortSignal, update: Update) {
  for (let step = 0, found = 0; step < stepsMax && found < pageRecords && ranges?.length !== 0; step++) {
    const page = await post<Records>("records", { ...request, continue: ranges }, signal),
      { records, remaining, searched, warning, unstable } = page;
    update((old) => ({
      ...old,
      ...addUndecoded(old, page),
      records: [...old.records, ...records].slice(-recordsMax),
      found: old.found + records.length,
      omitted: page.omitted ?? old.omitted,
      remaining,
      unstable: unstable ?? old.unstable,
      deleted: (old.deleted ?? 0) + (page.deleted ?? 0),
      complete: !remaining.length,
      searched: old.searched + searched,
      warning: warning ?? old.omitted,
    }));
    ranges = remaining;
    found += records.length;
  }
}

/** Runs a search to its end in large pages, and yields each step. */
export async function* allSteps(request: SearchRequest, signal: AbortSignal): AsyncGenerator<Records> {
  let ranges: OffsetRange[] | undefined;
  while (ranges?.length !== 0) {
    const page: Records = await post<Records>("records", { ...request, export: true, continue: ranges }, signal);
    yield page;
    ranges = page.remaining;
  }
}

async function follow(request: object, signal: AbortSignal, update: Update) {
  let after: Records["ends"] | undefined;
  for (; !signal.aborted; await new Promise((resolve) => setTimeout(resolve, tailIntervalMs))) {
    if (document.hidden) continue;
    try {
      const page = await post<Records>("records", { ...request, from: { at: "latest" }, after }, signal);
      const skipped = after ? offsetsIn(page.remaining) : 0;
      update((old) => ({
        ...old,
        ...addUndecoded(old, page),
        records: [...page.records, ...old.records].slice(0, tailRecordsMax),
        skipped: old.skipped + skipped,
        warning: page.warning,
        error: undefined,
      }));
      after = { ...after, ...page.ends };
    } catch (e) {
      const error = asApiError(e);
      if (error.status >= 400 && error.status <= 404) throw error;
      update((old) => ({ ...old, error })); // it continues after a leader change
    }
  }
}

/** Runs a record search in bounded steps, or a live tail. It restarts when the request changes, and after an action. */
export function useSearch(request: SearchRequest, tail: boolean, revision: number) {
  const [state, setState] = useState(initial);
  const abort = useRef(new AbortController());
  const key = JSON.stringify(request);
  const run = useCallback(
    (ranges?: OffsetRange[]) => {
      abort.current.abort();
      const { signal } = (abort.current = new AbortController()),
        body = JSON.parse(key) as object;
      const update: Update = (change) => {
        if (!signal.aborted) setState(change);
      };
      update((old) => (ranges ? { ...old, running: true, error: undefined } : initial));
      (tail ? follow(body, signal, update) : scan(body, ranges, signal, update))
        .catch((e: unknown) => update((old) => ({ ...old, error: asApiError(e) })))
        .finally(() => update((old) => ({ ...old, running: false })));
    },
    [key, tail],
  );
  useEffect(() => {
    const restart = () => run();
    restart();
    if (!tail) apiEvents.addEventListener("changed", restart);
    return () => {
      apiEvents.removeEventListener("changed", restart);
      abort.current.abort();
    };
  }, [run, tail, revision]);
  const stop = () => {
    abort.current.abort();
    setState((old) => ({ ...old, running: false }));
  };
  return { ...state, stop, more: () => run(state.remaining.length ? state.remaining : undefined) };
}
