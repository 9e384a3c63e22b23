import { capitalize } from "../format";
import { filesOf, type Part, writeFormats } from "../formats";
import { hrefWith } from "../router";
import { zone } from "../timezone";
import type { Choice } from "../types";
import { type ActionForm, type Field, optionalNumber, parseHeaders, position, type Values, wholeNumber } from "./form";

function formatFields(topic: string, part: Part, registry: boolean, present: (v: Values) => boolean): Field[] {
  const title = capitalize(part),
    format = (v: Values, ...formats: string[]) => present(v) && formats.includes(v[`${part}Format`] ?? "");
  return [
    { name: `${part}Format`, label: `${title} format`, options: writeFormats(registry), shown: present },
    { name: `${part}Subject`, label: `${title} subject`, placeholder: `${topic}-${part}`, shown: (v) => format(v, "schema") },
    { name: `${part}Schema`, label: `${title} schema`, type: "file", required: true, shown: (v) => format(v, "file") },
    { name: `${part}References`, label: `Files that the ${part} schema refers to`, type: "files", shown: (v) => format(v, "file") },
    { name: `${part}Id`, label: `${title} schema ID`, type: "number", min: 1, placeholder: "None", shown: (v) => format(v, "file") },
    {
      name: `${part}Message`,
      label: `${title} message (Protobuf)`,
      placeholder: "The first",
      shown: (v) => format(v, "schema", "file"),
    },
  ];
}

function choice(part: Part, v: Values): Choice | undefined {
  const format = v[`${part}Format`],
    message = v[`${part}Message`]?.trim();
  if (format === "schema") return { format, message, subject: v[`${part}Subject`]?.trim() };
  if (format !== "file") return format ? { format } : undefined;
  return {
    format: "schema",
    message,
    files: filesOf(v[`${part}Schema`], v[`${part}References`]),
    schemaId: optionalNumber(v[`${part}Id`]),
  };
}

export const produce = (topic: string, registry: boolean): ActionForm => ({
  title: "Produce record",
  action: "produce",
  intro: `Writes one record to topic ${topic}. For a schema, enter the key or value as JSON.`,
  fields: [
    { name: "key", label: "Key", placeholder: "null" },
    ...formatFields(topic, "key", registry, (v) => !!v.key),
    { name: "value", label: "Value", type: "textarea", shown: (v) => !v.tombstone },
    ...formatFields(topic, "value", registry, (v) => !v.tombstone),
    { name: "tombstone", label: "Null value (tombstone)", type: "checkbox" },
    { name: "headers", label: "Headers, one name=value per line", type: "textarea" },
    { name: "partition", label: "Partition", type: "number", min: 0, placeholder: "By key" },
  ],
  request: (v) => ({
    topic,
    key: v.key || undefined,
    value: v.tombstone ? null : v.value,
    keyFormat: v.key ? choice("key", v) : undefined,
    valueFormat: v.tombstone ? undefined : choice("value", v),
    headerList: parseHeaders(v.headers),
    partition: optionalNumber(v.partition),
  }),
});

/** Copies a range of records, which initially is the given record or the whole topic. */
export const copyRecords = (topic: string, one?: { partition: number; offset: number }): ActionForm => ({
  title: one ? "Copy record" : "Copy records",
  action: "copy-records",
  intro: `Copies committed records of topic ${topic} with their keys, values and headers unchanged.`,
  fields: [
    { name: "target", label: "Target topic", required: true },
    { name: "source", label: "Source partition", type: "number", min: 0, placeholder: "All", initial: one?.partition.toString() },
    {
      name: "from",
      label: "Copy from",
      initial: one ? "offset" : "earliest",
      options: [
        ["earliest", "The oldest record"],
        ["offset", "An offset"],
        ["time", "A time"],
      ],
    },
    {
      name: "first",
      label: "First offset",
      type: "number",
      min: 0,
      required: true,
      initial: one?.offset.toString(),
      shown: (v) => v.from === "offset",
    },
    { name: "since", label: `First time (${zone})`, type: "datetime-local", required: true, shown: (v) => v.from === "time" },
    {
      name: "last",
      label: "Last offset",
      type: "number",
      min: 0,
      placeholder: "The newest",
      initial: one?.offset.toString(),
      shown: (v) => !!v.source,
    },
    { name: "repartition", label: "Partition by key instead of keeping the partition number", type: "checkbox" },
    { name: "newTimestamps", label: "Use the current time as the timestamp", type: "checkbox" },
  ],
  request: (v) => ({
    topic,
    target: v.target?.trim(),
    partition: optionalNumber(v.source),
    from: position(v.from ?? "", v.first, v.since),
    lastOffset: v.source ? optionalNumber(v.last) : undefined,
    repartition: !!v.repartition,
    newTimestamps: !!v.newTimestamps,
  }),
  next: one && (() => hrefWith({ record: undefined })), // the open record would cover the result
});

/** Copies from a record browser that has a filter or a selection, which a copy cannot apply. */
export const copyUnfiltered = (topic: string): ActionForm => ({
  ...copyRecords(topic),
  warning:
    "The copy ignores the filters, the partition and the start of your search. It copies every committed record of the range " +
    "that you choose here. To copy only the matches, export them and run tidemark produce --json.",
});

export const deleteRecords = (topic: string, partition: number): ActionForm => ({
  title: "Delete records",
  action: "delete-records",
  intro: `Deletes the oldest records of partition ${topic}-${partition}. The record at this offset stays.`,
  fields: [{ name: "before", label: "Delete before offset", type: "number", min: 0, required: true }],
  request: (v) => ({ topic, partition, before: wholeNumber(v.before) }),
  confirm: `${topic}-${partition}`,
});
