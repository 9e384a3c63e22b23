import { useMemo, useState } from "preact/hooks";
import { ActionButton } from "../actions/ActionButton";
import { copyRecords } from "../actions/recordforms";
import { asApiError, consoleUrl, get, post } from "../api";
import { decode, download, exportLine, formatJson, hex, hexDump, lossyText, readable } from "../bytes";
import { useCluster } from "../cluster";
import { bytes, capitalize, count, sentence, timestamp, visible } from "../format";
import { formatName, formatsOf, isBinaryFormat, type Part, readFormats } from "../formats";
import { usePoll } from "../poll";
import { setParams } from "../router";
import { zone } from "../timezone";
import type { Bytes, Decoded, KafkaRecord } from "../types";
import { Async } from "./Async";
import { Dialog } from "./Dialog";
import { Icon } from "./Icon";
import { Table } from "./Table";
import { Badge, Notice, Tag } from "./ui";

/** The most that is rendered of a key or value. The download has the rest. */
const shownBytes = 64 << 10;

const recordUrl = (topic: string, { partition, offset }: KafkaRecord) => consoleUrl("record", { topic, partition, offset });
const loadDecoded = (request: string, signal: AbortSignal) => post<KafkaRecord>("record", JSON.parse(request) as object, signal);

const formatLabel = (d: Decoded) => formatName(d.format) + (d.guessed ? " (guess)" : "");

/** Why the data is shown as bytes. Text that no guess has covered needs no reason. */
const failureOf = (of: Bytes) => (of.decoded?.format === "string" && readable(of) !== undefined ? undefined : of.decoded?.error);

/** Loads a whole record, or fails if it exceeds the server's limit. */
export async function completeRecord(topic: string, r: KafkaRecord, signal?: AbortSignal): Promise<KafkaRecord> {
  const whole = r.truncated ? await get<KafkaRecord>(recordUrl(topic, r), signal) : r;
  if (whole.truncated) throw new Error(`the record at offset ${r.offset} exceeds 16 MiB; use tidemark consume`);
  return whole;
}

/** The size of all the data, to follow a part of it. */
const Shortened = ({ of }: { of: Bytes }) => <span class="muted">… ({bytes(of.size)} in all)</span>;

const isPartial = (of: Bytes | null) => !!of && decode(of).length < of.size;

/** The beginning of a key or value, or with whole all that was loaded. */
export function Excerpt({ of, whole }: { of: Bytes | null; whole?: boolean }) {
  const [charsMax, bytesMax] = whole ? [Infinity, Infinity] : [300, 48];
  if (!of) return <Tag>null</Tag>;
  if (!of.size) return <Tag>empty</Tag>;
  if (isBinaryFormat(of.decoded))
    return (
      <code class="excerpt">
        <Tag>{formatLabel(of.decoded)}</Tag> {visible(of.decoded.json.slice(0, charsMax))}
        {of.decoded.json.length > charsMax && <Shortened of={of} />}
      </code>
    );
  const text = readable(of),
    failure = of.decoded?.format === "raw" ? undefined : failureOf(of),
    label = failure ? "not decoded" : text === undefined && "binary";
  return (
    <code class="excerpt" title={failure && visible(sentence(failure))}>
      {label && <Tag>{label}</Tag>}
      {label && " "}
      {text === undefined ? hex(decode(of).subarray(0, bytesMax)) : visible(text.slice(0, charsMax))}
      {(isPartial(of) || (text === undefined ? of.size > bytesMax : text.length > charsMax)) && <Shortened of={of} />}
    </code>
  );
}

const outcomes = {
  committed: { tone: "ok", label: "Committed" },
  aborted: { tone: "bad", label: "Aborted" },
  pending: { tone: "warn", label: "Open transaction" },
} as const;

export const TransactionBadge = ({ of }: { of: KafkaRecord }) => (of.transaction ? <Badge {...outcomes[of.transaction]} /> : null);

interface Props {
  topic: string;
  partition: number;
  offset: number;
  query: URLSearchParams;
}

export function RecordDetail({ topic, partition, offset, query }: Props) {
  const request = JSON.stringify({ topic, partition, offset, maxBytes: shownBytes, ...formatsOf(topic, query) }),
    record = usePoll(request, 3_600_000, undefined, loadDecoded);
  const [error, setError] = useState("");
  const save = (r: KafkaRecord, name: string, content: (whole: KafkaRecord) => BlobPart[]) =>
    void completeRecord(topic, r)
      .then((whole) => download(`${partition}-${offset}.${name}`, content(whole)))
      .catch((e: unknown) => setError(sentence(asApiError(e).message)));
  const savePart = (r: KafkaRecord, part: Part) => save(r, `${part}.bin`, ({ [part]: data }) => (data ? [decode(data)] : []));
  return (
    <Dialog wide title={`Partition ${partition}, offset ${offset}`} onClose={() => setParams({ record: undefined })}>
      <div class="dialog-body">
        <Async of={record}>
          {(r) => (
            <>
              <div class="spread">
                <p class="muted">
                  {r.timestamp < 0 ? "No timestamp" : `${timestamp(r.timestamp)} ${zone} · ${r.timestamp} ms since the epoch`}
                </p>
                <div class="row">
                  <TransactionBadge of={r} />
                  {(r.transaction ?? "committed") === "committed" && <ActionButton form={copyRecords(topic, { partition, offset })} />}
                </div>
              </div>
              {r.transaction === "pending" && (
                <Notice tone="info">Its transaction or an earlier one is still open, so read_committed consumers do not see it yet.</Notice>
              )}
              {error && <Notice tone="bad">{error}</Notice>}
              <Payload part="key" query={query} of={r.key} onDownload={() => savePart(r, "key")} />
              <Payload part="value" query={query} of={r.value} onDownload={() => savePart(r, "value")} />
              <Headers of={r} onDownload={() => save(r, "jsonl", (whole) => [exportLine(topic, whole)])} />
            </>
          )}
        </Async>
      </div>
    </Dialog>
  );
}

function Headers({ of: { headers, headerCount = headers.length }, onDownload }: { of: KafkaRecord; onDownload: () => void }) {
  const omitted = headerCount - headers.length;
  return (
    <>
      <h3>Headers</h3>
      {(omitted > 0 || headers.some((h) => isPartial(h.key) || isPartial(h.value))) && (
        <Notice tone="info">
          Showing the first {bytes(shownBytes)} of the headers{omitted > 0 && `, without the last ${count(omitted, "header")}`}.{" "}
          <button class="link" onClick={onDownload}>
            Download the record with all headers
          </button>
        </Notice>
      )}
      <Table
        label="Headers"
        rows={headers}
        empty={<p class="muted">None</p>}
        columns={[
          { title: "Name", cell: (h) => <Excerpt whole of={h.key} /> },
          { title: "Value", cell: (h) => <Excerpt whole of={h.value} /> },
        ]}
      />
    </>
  );
}

function Payload({ part, of, query, onDownload }: { part: Part; of: Bytes | null; query: URLSearchParams; onDownload: () => void }) {
  const { session } = useCluster();
  const title = capitalize(part),
    decoded = of?.decoded,
    chosen = query.get(part) ?? "auto";
  const { raw, text, json } = useMemo(() => {
    const text = of ? readable(of) : undefined,
      d = of?.decoded;
    const json = isBinaryFormat(d) ? (formatJson(d.json) ?? [{ text: d.json, kind: "literal" }]) : formatJson(text ?? "");
    return { raw: of ? decode(of) : new Uint8Array(), text, json };
  }, [of]);
  const [view, setFormat] = useState<string>();
  const format = view && (json || view !== "JSON") ? view : json ? "JSON" : text === undefined ? "Hex" : "Text",
    remark = of && (failureOf(of) ?? decoded?.note);
  if (!of?.size)
    return (
      <div class="row">
        <h3>{title}</h3>
        <Excerpt of={of} />
      </div>
    );
  return (
    <section class="payload" aria-label={title}>
      <div class="spread">
        <h3>
          {title} <span class="muted">{bytes(of.size)}</span>
        </h3>
        <div class="row">
          <select
            aria-label={`Decode the ${part} as`}
            value={chosen}
            onInput={(e) => {
              setFormat(undefined);
              setParams({ [part]: e.currentTarget.value.replace("auto", "") });
            }}
          >
            {readFormats(session.registry).map(
              ([value, name]) => (value !== "file" || chosen === value) && <option value={value}>{name}</option>,
            )}
          </select>
          <div class="segmented">
            {["JSON", "Text", "Hex"].map((f) => (
              <button aria-pressed={f === format} disabled={f === "JSON" && !json} onClick={() => setFormat(f)}>
                {f}
              </button>
            ))}
          </div>
          <button class="icon-button" aria-label={`Download the ${title.toLowerCase()}`} onClick={onDownload}>
            <Icon name="download" />
          </button>
        </div>
      </div>
      {isBinaryFormat(decoded) && (
        <p class="muted">
          {decoded.guessed
            ? `${formatName(decoded.format)} is a guess from the bytes. Choose another format if it is wrong.`
            : formatLabel(decoded)}
          {decoded.type && ` · ${visible(decoded.type)}`}
          {decoded.schemaId && ` · schema ID ${decoded.schemaId}`}
        </p>
      )}
      {remark && <Notice tone={decoded?.error && decoded.format !== "raw" ? "warn" : "info"}>{visible(sentence(remark))}.</Notice>}
      {format === "JSON" && isBinaryFormat(decoded)
        ? decoded.truncated && <Notice tone="info">Showing the first {bytes(shownBytes)}. Use tidemark consume to see the rest.</Notice>
        : raw.length < of.size && <Notice tone="info">Showing the first {bytes(raw.length)}. Download it to see the rest.</Notice>}
      <pre tabIndex={0} class={format.toLowerCase()}>
        {format === "JSON"
          ? json?.map((t) => (t.kind ? <span class={t.kind}>{visible(t.text)}</span> : t.text))
          : format === "Hex"
            ? hexDump(raw)
            : visible(lossyText(of))}
      </pre>
    </section>
  );
}
