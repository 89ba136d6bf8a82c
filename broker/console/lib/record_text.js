// SPDX-License-Identifier: Apache-2.0
// A record as JSON tokens, as a hex dump, and in downloads.

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:]+/g;
const INDENT_MAX = 20;
const CONTROL = /[^\P{Cc}\t\n\r]/gu;
/** Of a text, besides the escape sequences of terminals. */
const CONTROL_SHARE_MAX = 0.1;

/**
 * The value if the text is JSON, else undefined. Integers that JSON.parse could round become strings.
 * @param {string | null} text
 * @returns {unknown}
 */
export function parseJson(text) {
  try {
    if (text === null) return undefined;
    const value = JSON.parse(text);
    if (!/\d{16}/.test(text)) return value;
    return JSON.parse(text.replace(JSON_TOKEN, (token) => /^-?\d{16,}$/.test(token) ? `"${token}"` : token));
  } catch {
    return undefined;
  }
}

/**
 * JSON, or its beginning, with visible characters in place of their \u escapes.
 * @param {string} text
 */
export function unescapeJson(text) {
  return text.replace(/\\ud[89ab][0-9a-f]{2}\\u[0-9a-f]{4}|\\u[0-9a-f]{4}|\\./gi, (escape) => {
    const character = escape.length > 2 ? JSON.parse(`"${escape.toLowerCase()}"`) : "\\";
    return /[\p{C}\p{Zl}\p{Zp}"\\]/u.test(character) ? escape : character;
  });
}

/**
 * Control characters other than tabs and line breaks become their symbols, such as ␛.
 * @param {string} text
 */
export function markControls(text) {
  return text.replace(CONTROL, (character) => {
    const code = character.charCodeAt(0);
    return String.fromCharCode(code < 0x20 ? 0x2400 + code : code === 0x7f ? 0x2421 : 0xfffd);
  });
}

/**
 * Valid JSON with indentation. Numbers keep their digits, which JSON.parse would round.
 * @param {string} text
 * @returns {{kind: string, text: string}[]}
 */
export function indentJson(text) {
  const tokens = text.match(JSON_TOKEN) ?? [];
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;

  return tokens.map((token, at) => {
    if (token === "{" || token === "[") {
      depth++;
      return { kind: "", text: "}]".includes(tokens[at + 1]) ? token : token + newline() };
    }
    if (token === "}" || token === "]") {
      depth--;
      return { kind: "", text: "{[".includes(tokens[at - 1]) ? token : newline() + token };
    }
    if (token === "," || token === ":") return { kind: "", text: token + (token === "," ? newline() : " ") };
    return { kind: tokens[at + 1] === ":" ? "name" : token[0] === '"' ? "string" : "literal", text: unescapeJson(token) };
  });
}

/**
 * The API sends base64 beside a text that is not UTF-8.
 * @param {string} text
 * @param {string} [base64]
 */
export function toBytes(text, base64) {
  if (base64 === undefined) return new TextEncoder().encode(text);
  return Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0));
}

/**
 * Serialized numbers are often valid UTF-8, but consist of control characters.
 * @param {string} text
 * @param {string} [base64]
 */
export function isBinary(text, base64) {
  const start = text.slice(0, 1000).replaceAll("\x1b[", "");
  return base64 !== undefined || start.includes("\0") || (start.match(CONTROL)?.length ?? 0) > CONTROL_SHARE_MAX * start.length;
}

/** @param {Uint8Array} data */
export function hex(data) {
  return Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** @param {Uint8Array} data */
export function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = data.subarray(at, at + 16);
    const letters = Array.from(row, (byte) => byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".").join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex(row).padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}

const NOT_COPIED = {
  key_schema: undefined, key_error: undefined, value_schema: undefined, value_error: undefined, transactional: undefined,
};

/**
 * The exact form, which `leat produce -i json` reads. So each partition's records are in their order,
 * and a decoded key or value has its stored bytes beside it.
 * @param {StoredRecord[]} records
 */
export function toJsonLines(records) {
  return [...records].sort((a, b) => a.partition - b.partition || a.offset - b.offset)
    .map((record) => `${JSON.stringify({ ...record, ...NOT_COPIED,
      transaction: record.transaction === "committed" ? undefined : record.transaction })}\n`);
}

/**
 * An apostrophe keeps a spreadsheet from taking a cell for a formula. One that expects another
 * separator starts a cell after each semicolon, tab and line break, so these get one too.
 * @param {string} text
 */
function csvCell(text) {
  const safe = /^[+-]\d+(\.\d+)?$/.test(text)
    ? text : text.replaceAll("\0", "\ufffd").replace(/(^|[;\t\r\n])(?=[ "]*[=+\-@＝＋－＠])/g, "$1'");
  return `"${safe.replaceAll('"', '""')}"`;
}

/**
 * A cell cannot hold a NUL either.
 * @param {string | null} text
 * @param {string} [base64]
 */
function csvBase64(text, base64) {
  if (base64 !== undefined || !text?.includes("\0")) return base64 ?? "";
  return btoa(Array.from(toBytes(text), (byte) => String.fromCharCode(byte)).join(""));
}

/**
 * @param {StoredRecord[]} records
 * @param {(record: StoredRecord) => string} keyOf
 * @param {[string, (record: StoredRecord) => string][]} more the names and the cells of further columns
 */
export function toCsv(records, keyOf, more) {
  const rows = records.map((record) => {
    const time = new Date(record.timestamp_ms);
    return [
      record.topic, String(record.partition), String(record.offset), time.toJSON() ?? String(record.timestamp_ms),
      keyOf(record), record.value ?? "", record.headers ? JSON.stringify(record.headers) : "",
      csvBase64(record.key, record.key_base64), csvBase64(record.value, record.value_base64),
      ...more.map(([, cellOf]) => cellOf(record)),
    ];
  });
  const head = ["topic", "partition", "offset", "time", "key", "value", "headers", "key_base64", "value_base64",
    ...more.map(([name]) => name)];
  // Without the byte-order mark Excel does not read UTF-8.
  return ["\ufeff", ...[head, ...rows].map((row) => `${row.map(csvCell).join(",")}\r\n`)];
}
