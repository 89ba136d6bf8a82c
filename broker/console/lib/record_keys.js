// SPDX-License-Identifier: Apache-2.0
// Keys as Kafka's serializers write integers and UUIDs: big-endian, in 4, 8 or 16 bytes.
import { ApiError } from "./api.js";
import { hex, isBinary, markControls, toBytes, unescapeJson } from "./record_text.js";

export const KEY_TYPES = [["", "Automatic"], ["long", "64-bit integer"], ["int", "32-bit integer"], ["uuid", "UUID"],
  ["hex", "Hex"]];
/** @type {Record<string, number | undefined>} */
const SIZES = { int: 4, long: 8, uuid: 16 };

/**
 * `kind` is the type that the bytes were taken for; it is empty for text.
 * @param {StoredRecord} record whose key is not null
 * @param {string} type one of KEY_TYPES
 * @param {number} length of the text at most; a multiple of four
 */
export function describeKey({ key, key_base64: base64, key_schema: schema }, type, length) {
  const text = (key ?? "").slice(0, length);
  const data = toBytes(text, base64?.slice(0, length));
  const isText = schema !== undefined || !isBinary(text, base64);
  const kind = type === "hex" || SIZES[type] === data.length ? type
    : isText ? "" : Object.keys(SIZES).find((name) => SIZES[name] === data.length) ?? "hex";
  const view = new DataView(data.buffer);

  if (kind === "") return { kind, text: schema ? unescapeJson(text.replace(/^"([^"\\]*)"$/, "$1")) : markControls(text) };
  if (kind === "hex") return { kind, text: hex(data) };
  if (kind === "uuid") return { kind, text: hex(data).replaceAll(" ", "").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-") };
  return { kind, text: String(kind === "int" ? view.getInt32(0) : view.getBigInt64(0)) };
}

/**
 * @param {string} text
 * @param {string} type
 */
function keyBytes(text, type) {
  const size = SIZES[type];
  let digits = text.replace(/[\s-]/g, "");

  if (size !== undefined && type !== "uuid") {
    const fits = /^-?\d+$/.test(text.trim()) && BigInt.asIntN(8 * size, BigInt(text)) === BigInt(text);
    digits = fits ? BigInt.asUintN(8 * size, BigInt(text)).toString(16).padStart(2 * size, "0") : "";
  }
  if (!/^([0-9a-f]{2})+$/i.test(digits) || digits.length !== 2 * (size ?? digits.length / 2)) {
    throw new ApiError(400, `the key is not of the type ${KEY_TYPES.find(([name]) => name === type)?.[1]}`);
  }
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

/**
 * The parameters of a read that select records. It throws if the key is not of its type.
 * @param {{key?: string, keyType?: string, contains?: string, where?: string}} search
 */
export function filterParameters({ key, keyType, contains, where }) {
  return { key: key && keyType ? keyBytes(key, keyType) : key, contains, where };
}
