// SPDX-License-Identifier: Apache-2.0
// Records in a table. A row opens to show its value as JSON, text or hex.
import { useMemo, useState } from "preact/hooks";
import { bytes, timestamp } from "../lib/format.js";
import { hex, hexDump, indentJson, isBinary, parseJson, toBytes, toCsv, toJsonLines } from "../lib/record_text.js";
import { html } from "../ui/html.js";
import { Badge } from "../ui/parts.js";
import { Table } from "../ui/table.js";

/** Multiples of four, at which base64 can be cut. */
const PREVIEW_LENGTH = 200;
const FACT_LENGTH = 4096;
const DETAIL_BYTES = 128 << 10;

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

/** @param {{topic: string, records: StoredRecord[]}} props */
export function Downloads({ topic, records }) {
  const disabled = records.length === 0;
  return html`
    <button type="button" disabled=${disabled}
      onClick=${() => download(`${topic}.jsonl`, toJsonLines(records), "application/x-ndjson")}>
      Download JSON Lines
    </button>
    <button type="button" disabled=${disabled}
      onClick=${() => download(`${topic}.csv`, toCsv(records), "text/csv")}>Download CSV</button>`;
}

/** @param {{text: string | null, base64?: string, absent: string, length?: number}} props */
function Preview({ text, base64, absent, length = PREVIEW_LENGTH }) {
  if (text === null) return html`<span class="muted">${absent}</span>`;
  if (!isBinary(text, base64)) return text.slice(0, length);
  return html`<${Badge}>hex<//> ${hex(toBytes(text.slice(0, length), base64?.slice(0, length)))}`;
}

/** @param {{record: StoredRecord}} props */
function RecordDetail({ record }) {
  const data = useMemo(() => toBytes(record.value ?? "", record.value_base64), [record]);
  const text = record.value ?? "";
  const isCut = data.length > DETAIL_BYTES;
  const isJson = useMemo(() => !isCut && record.value_base64 === undefined && parseJson(text) !== undefined, [record]);
  const [format, setFormat] = useState(isJson ? "JSON" : isBinary(text, record.value_base64) ? "Hex" : "Text");
  const content = useMemo(() => {
    if (format === "JSON") return indentJson(text).map((token) => token.kind
      ? html`<span class=${token.kind}>${token.text}</span>` : token.text);
    return format === "Hex" ? hexDump(data.subarray(0, DETAIL_BYTES)) : text.slice(0, DETAIL_BYTES);
  }, [record, format]);
  const facts = [
    ["Position", `partition ${record.partition}, offset ${record.offset}`],
    ["Time", `${timestamp(record.timestamp_ms)} (${record.timestamp_ms})`],
    ["Key", html`<${Preview} text=${record.key} base64=${record.key_base64} absent="none" length=${FACT_LENGTH} />`],
    ...(record.headers ?? []).slice(0, 100).map(({ name, value, value_base64: base64 }) => [
      `Header ${name.slice(0, PREVIEW_LENGTH)}`,
      html`<${Preview} text=${value} base64=${base64} absent="null" length=${FACT_LENGTH} />`,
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
    { name: "Key", kind: "key",
      cell: (row) => html`<div><${Preview} text=${row.key} base64=${row.key_base64} absent="none" /></div>` },
    { name: "Value", kind: "value",
      cell: (row) => html`<button type="button" aria-expanded=${opened === keyOf(row)} onClick=${() => toggle(row)}>
      <${Preview} text=${row.value || null} base64=${row.value_base64}
        absent=${row.value === null ? "tombstone" : "empty"} />
    </button>` },
  ];

  return html`<${Table} columns=${columns} rows=${records} keyOf=${keyOf} pageRows=${100} empty=${empty}
    detail=${(/** @type {StoredRecord} */ row) => opened === keyOf(row) && html`<${RecordDetail} record=${row} />`} />`;
}
