import { useEffect, useRef, useState } from "preact/hooks";
import { asApiError } from "../api";
import { download, exportLine } from "../bytes";
import { Dialog } from "../components/Dialog";
import { Icon } from "../components/Icon";
import { completeRecord } from "../components/RecordDetail";
import { Notice } from "../components/ui";
import { count, integer, visible } from "../format";
import { allSteps, offsetsIn, type SearchRequest, type SearchState } from "../search";
import type { KafkaRecord, Records } from "../types";

const exportBytesMax = 256 << 20;

type Step = Pick<Records, "records" | "remaining" | "omitted" | "unstable" | "undecoded" | "deleted">;
type Steps = (signal: AbortSignal) => AsyncIterable<Step> | Iterable<Step>;

const isCommitted = (r: KafkaRecord) => (r.transaction ?? "committed") === "committed";

/** Returns the whole record, or undefined if it has been deleted since the search. */
const unlessDeleted = (topic: string, r: KafkaRecord, signal: AbortSignal) =>
  completeRecord(topic, r, signal).catch((e: unknown) => {
    if (asApiError(e).status !== 404) throw e;
    return undefined;
  });

/** Saves the records as JSON lines in offset order, and returns a report of what the file has and lacks. */
async function save(topic: string, steps: Steps, uncommitted: boolean, signal: AbortSignal, onProgress: (text: string) => void) {
  const lines: { partition: number; offset: number; text: string }[] = [];
  const lacks = { uncommitted: 0, unstable: 0, undecoded: 0, deleted: 0 };
  const encoder = new TextEncoder();
  let size = 0;
  for await (const step of steps(signal)) {
    if (step.omitted) throw new Error(step.omitted);
    const records = step.records.filter((r) => uncommitted || isCommitted(r));
    lacks.uncommitted += step.records.length - records.length;
    lacks.unstable += step.unstable ?? 0;
    lacks.undecoded += step.undecoded ?? 0;
    lacks.deleted += step.deleted ?? 0;
    const left = step.remaining.length ? `, ${count(offsetsIn(step.remaining), "offset")} left to search` : "";
    for (const r of records) {
      const whole = await unlessDeleted(topic, r, signal);
      if (!whole) {
        lacks.deleted++;
        continue;
      }
      const text = exportLine(topic, whole);
      size += encoder.encode(text).length;
      if (size > exportBytesMax) throw new Error("the file would exceed 256 MiB; use tidemark consume");
      lines.push({ partition: r.partition, offset: r.offset, text });
      if (r.truncated) onProgress(`${integer(lines.length)} done${left}`);
    }
    onProgress(`${integer(lines.length)} done${left}`);
  }
  lines.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  download(
    `${topic.slice(0, 200)}.jsonl`,
    lines.map((line) => line.text),
  );
  return [
    `Exported ${count(lines.length, "record")}.`,
    lacks.uncommitted && `Left out ${count(lacks.uncommitted, "aborted or uncommitted record")}.`,
    lacks.deleted && `Skipped ${count(lacks.deleted, "offset")} deleted in the meantime.`,
    lacks.unstable && `An open transaction hides the last ${count(lacks.unstable, "offset")}.`,
    lacks.undecoded && `The filter skipped ${count(lacks.undecoded, "record")} that could not be decoded.`,
  ]
    .filter(Boolean)
    .join(" ");
}

interface Props {
  request: SearchRequest;
  listed: SearchState;
  /** The list has every record that matches. Otherwise the user chooses between the list and all matches. */
  whole: boolean;
}

/** Producing the file would commit the records of aborted and open transactions, so it has them only on request. */
export function RecordExport({ request, listed, whole }: Props) {
  const [uncommitted, setUncommitted] = useState(false);
  const [choosing, setChoosing] = useState(false);
  const [progress, setProgress] = useState<string>();
  const [outcome, setOutcome] = useState<{ text: string; failed?: boolean }>();
  const abort = useRef(new AbortController());
  useEffect(() => () => abort.current.abort(), []);
  const start = (steps: Steps) => {
    const { signal } = (abort.current = new AbortController());
    setChoosing(false);
    setOutcome(undefined);
    setProgress("0 done");
    save(request.topic, steps, uncommitted, signal, setProgress)
      .then((text) => setOutcome({ text }))
      .catch((e: unknown) => signal.aborted || setOutcome({ text: `Nothing was exported: ${asApiError(e).message}.`, failed: true }))
      .finally(() => setProgress(undefined));
  };
  const { records, unstable, undecoded, deleted } = listed;
  const exportListed = () => start(() => [{ records, remaining: [], unstable, undecoded, deleted }]),
    open = records.filter((r) => !isCommitted(r)).length,
    exportable = uncommitted ? records.length : records.length - open;
  const uncommittedBox = (label: string) => (
    <label class="check">
      <input type="checkbox" checked={uncommitted} onChange={(e) => setUncommitted(e.currentTarget.checked)} />
      {label}
    </label>
  );
  return (
    <>
      {outcome && (
        <span class={outcome.failed ? "bad" : "muted"} role={outcome.failed ? "alert" : "status"}>
          {visible(outcome.text)}
        </span>
      )}
      {whole && open > 0 && uncommittedBox(`Also export ${count(open, "aborted or uncommitted record")}`)}
      {progress === undefined ? (
        <button disabled={whole && !exportable} onClick={whole ? exportListed : () => setChoosing(true)}>
          <Icon name="download" />
          Export
        </button>
      ) : (
        <button onClick={() => abort.current.abort()}>Cancel the export ({progress})</button>
      )}
      {choosing && (
        <Dialog title="Export records" onClose={() => setChoosing(false)}>
          <div class="dialog-body stack">
            <Notice tone="info">The list has {count(records.length, "record")}, and more may match the search.</Notice>
            {!request.readCommitted && uncommittedBox("Also export aborted and uncommitted records")}
          </div>
          <div class="dialog-footer">
            <button disabled={!exportable} onClick={exportListed}>
              Export the {count(exportable, "listed record")}
            </button>
            <button class="primary" onClick={() => start((signal) => allSteps(request, signal))}>
              Export all that match
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
