// SPDX-License-Identifier: Apache-2.0
// Records in a table. A row opens to show its value as JSON, text or hex.
import { useMemo, useState } from "preact/hooks";
import { bytes, timestamp } from "../lib/format.js";
import { fieldText } from "../lib/record_fields.js";
import { describeKey } from "../lib/record_keys.js";
import {
  hex, hexDump, indentJson, isBinary, markControls, parseJson, toBytes, toCsv, toJsonLines, unescapeJson,
} from "../lib/record_text.js";
import { setParameters, useRoute } from "../lib/route.js";
import { listFields, toSample } from "../lib/samples.js";
import { html } from "../ui/html.js";
import { Badge } from "../ui/parts.js";
import { Table } from "../ui/table.js";

/** Multiples of four, at which base64 can be cut. */
const PREVIEW_LENGTH = 200;
const FACT_LENGTH = 4096;
const DETAIL_BYTES = 128 << 10;
const COLUMNS_MAX = 12;
const LISTED_RECORDS = 100;
/** @type {Record<string, string | undefined>} */
const OUTCOMES = { aborted: "aborted", open: "open transaction", unknown: "outcome unknown" };

/**
 * @param {string} name
 * @param {BlobPart[]} parts
 * @param {string} type
 */
function download(name, parts, type) {
  const anchor = Object.assign(document.createElement("a"),
    { download: name, href: URL.createObjectURL(new Blob(parts, { type })) });
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60_000);
}

/** The fields that the address names as columns, one in each line. */
function useColumns() {
  return (useRoute().parameters.columns ?? "").split("\n").filter(Boolean).slice(0, COLUMNS_MAX);
}

/** @param {{records: StoredRecord[]}} props */
export function ColumnChoice({ records }) {
  const chosen = useColumns();
  const fields = useMemo(() => listFields(records.slice(0, LISTED_RECORDS).map(toSample)).all, [records]);
  const offered = fields.filter((name) => !chosen.includes(name) && !name.includes("\n"));

  /** @param {{currentTarget: HTMLSelectElement}} event */
  function add({ currentTarget: select }) {
    setParameters({ columns: [...chosen, select.value].join("\n") });
    select.value = "";
  }

  return html`${chosen.map((name) => html`<button type="button" class="quiet" aria-label="Remove the column ${name}"
      onClick=${() => setParameters({ columns: chosen.filter((other) => other !== name).join("\n") })}>${name} ×</button>`)}
    ${offered.length > 0 && chosen.length < COLUMNS_MAX && html`<select class="columns" aria-label="Add a column" onInput=${add}>
      <option value="">Add a column</option>
      ${offered.map((name) => html`<option key=${name} value=${name}>${name}</option>`)}
    </select>`}`;
}

/** @param {{topic: string, records: StoredRecord[]}} props */
export function Downloads({ topic, records }) {
  const disabled = records.length === 0;
  /** @type {Parameters<typeof toCsv>[2]} */
  const more = useColumns().map((name) => [name, (record) => fieldText(record, name)]);
  const keyType = useRoute().parameters.keyType ?? "";

  /** @param {StoredRecord} record */
  function keyText(record) {
    const { kind, text } = describeKey(record, keyType, Infinity);
    return record.key !== null && (record.key_schema || (kind && kind !== "hex")) ? text : record.key ?? "";
  }

  if (records.some((record) => record.transactional)) more.unshift(["transaction", (record) => record.transaction ?? ""]);
  return html`
    <button type="button" disabled=${disabled}
      onClick=${() => download(`${topic}.jsonl`, toJsonLines(records), "application/x-ndjson")}>
      Download JSON Lines
    </button>
    <button type="button" disabled=${disabled}
      onClick=${() => download(`${topic}.csv`, toCsv(records, keyText, more), "text/csv")}>Download CSV</button>`;
}

/** @param {{text: string | null, base64?: string, absent: string, length?: number}} props */
function Preview({ text, base64, absent, length = PREVIEW_LENGTH }) {
  if (text === null) return html`<span class="muted">${absent}</span>`;
  if (!isBinary(text, base64)) {
    return markControls(/^\s*[{["]/.test(text) ? unescapeJson(text.slice(0, length)) : text.slice(0, length));
  }
  return html`<${Badge}>hex<//> ${hex(toBytes(text.slice(0, length), base64?.slice(0, length)))}`;
}

/** @param {{record: StoredRecord, length?: number}} props */
function KeyPreview({ record, length = PREVIEW_LENGTH }) {
  const type = useRoute().parameters.keyType ?? "";
  if (record.key === null) return html`<span class="muted">none</span>`;
  const { kind, text } = describeKey(record, type, length);
  return html`${kind && html`<${Badge}>${kind}<//> `}${text}`;
}

/**
 * @param {string} name
 * @param {StoredRecord["key_schema"]} schema
 * @param {string} [error]
 */
function schemaFacts(name, schema, error) {
  if (error) return [[`${name} not decoded`, error]];
  return schema ? [[`${name} schema`, `${schema.format}, ${schema.id ?? schema.guid ?? "from a file"}`]] : [];
}

/** @param {{record: StoredRecord}} props */
function RecordDetail({ record }) {
  const data = useMemo(() => toBytes(record.value ?? "", record.value_base64), [record]);
  const text = record.value ?? "";
  const base64 = record.value_schema ? undefined : record.value_base64;
  const isCut = Math.max(data.length, text.length) > DETAIL_BYTES;
  const isJson = useMemo(() => !isCut && base64 === undefined && parseJson(text) !== undefined, [record]);
  const [format, setFormat] = useState(isJson ? "JSON" : isBinary(text, base64) ? "Hex" : "Text");
  const content = useMemo(() => {
    if (format === "JSON") return indentJson(text).map((token) => token.kind
      ? html`<span class=${token.kind}>${token.text}</span>` : token.text);
    return format === "Hex" ? hexDump(data.subarray(0, DETAIL_BYTES)) : markControls(text.slice(0, DETAIL_BYTES));
  }, [record, format]);
  const facts = [
    ["Position", `partition ${record.partition}, offset ${record.offset}`],
    ["Time", `${timestamp(record.timestamp_ms)} (${record.timestamp_ms})`],
    ...record.transaction ? [["Transaction", record.transaction]] : [],
    ["Key", html`<${KeyPreview} record=${record} length=${FACT_LENGTH} />`],
    ...schemaFacts("Key", record.key_schema, record.key_error),
    ...schemaFacts("Value", record.value_schema, record.value_error),
    ...(record.headers ?? []).slice(0, 100).map(({ name, value, value_base64: exact }) => [
      `Header ${name.slice(0, PREVIEW_LENGTH)}`,
      html`<${Preview} text=${value} base64=${exact} absent="null" length=${FACT_LENGTH} />`,
    ]),
  ];
  const save = () => download(`${record.topic}-${record.partition}-${record.offset}.bin`, [data],
    "application/octet-stream");

  return html`<div class="record">
    <dl>${facts.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>
    ${record.value !== null && html`<div class="actions">
      <div class="switch" role="group" aria-label="Format">
        ${[...(isJson ? ["JSON"] : []), "Text", "Hex"].map((each) =>
          html`<button type="button" aria-pressed=${each === format} onClick=${() => setFormat(each)}>${each}</button>`)}
      </div>
      <span class="muted">${bytes(data.length)}${isCut && `, of which the first ${bytes(DETAIL_BYTES)} are shown`}</span>
      <button type="button" class="quiet" onClick=${save}>Save value</button>
    </div>
    <pre class=${format.toLowerCase()} tabindex="0">${content}</pre>`}
  </div>`;
}

/** @param {StoredRecord} record */
function keyOf(record) {
  return `${record.partition}/${record.offset}`;
}

/** @param {{records: StoredRecord[], empty: Content, onOpen?: () => void}} props */
export function RecordTable({ records, empty, onOpen }) {
  const [opened, setOpened] = useState("");
  const chosen = useColumns();

  /** @param {StoredRecord} record */
  function toggle(record) {
    setOpened(opened === keyOf(record) ? "" : keyOf(record));
    onOpen?.();
  }

  /** @type {Column<StoredRecord>[]} */
  const columns = [
    { name: "Time", kind: "time", cell: (row) => {
      const text = timestamp(row.timestamp_ms);
      return html`<span class="minor">${text.slice(0, 11)}</span>${text.slice(11)}`;
    } },
    { name: "Partition", kind: "number minor", cell: (row) => row.partition },
    { name: "Offset", kind: "number minor", cell: (row) => row.offset },
    { name: "Key", kind: "key", cell: (row) => html`<div><${KeyPreview} record=${row} /></div>` },
    ...chosen.map((name) => ({ name, kind: "key",
      cell: (/** @type {StoredRecord} */ row) =>
        html`<div>${markControls(fieldText(row, name).slice(0, PREVIEW_LENGTH))}</div>` })),
    { name: "Value", kind: "value",
      cell: (row) => html`<button type="button" aria-expanded=${opened === keyOf(row)} onClick=${() => toggle(row)}>
      ${OUTCOMES[row.transaction ?? ""] && html`<${Badge} tone=${row.transaction === "aborted" ? "bad" : "warn"}>
        ${OUTCOMES[row.transaction ?? ""]}<//> `}
      ${row.value_error && html`<${Badge} tone="warn">not decoded<//> `}
      <${Preview} text=${row.value || null} base64=${row.value_schema ? undefined : row.value_base64}
        absent=${row.value === null ? "tombstone" : "empty"} />
    </button>` },
  ];
  const undecoded = records.find((record) => record.value_error)?.value_error;

  return html`${undecoded && html`<div class="notice warn">Some values are shown as bytes: ${undecoded}.</div>`}
    <${Table} columns=${columns} rows=${records} keyOf=${keyOf} pageRows=${100} empty=${empty}
    detail=${(/** @type {StoredRecord} */ row) => opened === keyOf(row) && html`<${RecordDetail} record=${row} />`} />`;
}
