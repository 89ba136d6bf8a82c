// SPDX-License-Identifier: Apache-2.0
// The fields of records whose values are JSON, by the paths that filters use.
import { parseJson } from "./record_text.js";

/** @type {WeakMap<StoredRecord, unknown>} */
const parsed = new WeakMap();

/**
 * @param {unknown} value
 * @param {string} name
 * @returns {unknown}
 */
function childOf(value, name) {
  return typeof value === "object" && value !== null
    ? Object.getOwnPropertyDescriptor(Array.isArray(value) ? { ...value } : value, name)?.value : undefined;
}

/**
 * The member of that name, or else the value at a path with dots; empty if there is none.
 * @param {StoredRecord} record
 * @param {string} path
 */
export function fieldText(record, path) {
  if (!parsed.has(record)) parsed.set(record, parseJson(record.value));
  let value = parsed.get(record);
  let rest = path;

  while (childOf(value, rest) === undefined && rest.includes(".")) {
    value = childOf(value, rest.slice(0, rest.indexOf(".")));
    rest = rest.slice(rest.indexOf(".") + 1);
  }
  value = childOf(value, rest);
  return typeof value === "string" ? value : JSON.stringify(value) ?? "";
}
