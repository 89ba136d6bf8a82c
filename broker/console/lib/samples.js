// SPDX-License-Identifier: Apache-2.0
// Turns records into the lines of a chart.
import { parseJson } from "./record_text.js";

export const SERIES_MAX = 12;
/** The field of a record that is a bare number, as many sensors send. */
const WHOLE_VALUE = "(value)";
const FIELDS_MAX = 100;
const DEPTH_MAX = 6;
const ELEMENTS_MAX = 16;
const LABEL_MAX = 100;
const POINTS_MAX = 1000;
const NUMBER = /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/;
const NOT_MEASURED = /(^|[._])(id|seq|ts|time|timestamp|timestamp_ms|version)$|[a-z]Id$/;

/**
 * @typedef {object} Sample
 * @property {number} timeMs
 * @property {string} key
 * @property {Map<string, number | string>} fields by their paths, as in "air.celsius"
 */

/**
 * @param {unknown} value
 * @param {string} name
 * @param {number} depth
 * @param {Sample["fields"]} fields
 */
function collectFields(value, name, depth, fields) {
  if (fields.size >= FIELDS_MAX || name.length > LABEL_MAX) return;
  if (typeof value === "number" || (typeof value === "string" && value.length <= LABEL_MAX)) {
    fields.set(name || WHOLE_VALUE, value);
  } else if (typeof value === "object" && value !== null && depth < DEPTH_MAX) {
    for (const [member, inner] of Object.entries(Array.isArray(value) ? value.slice(0, ELEMENTS_MAX) : value)) {
      collectFields(inner, name === "" ? member : `${name}.${member}`, depth + 1, fields);
    }
  }
}

/**
 * @param {StoredRecord} record
 * @returns {Sample}
 */
export function toSample(record) {
  const fields = new Map();
  collectFields(parseJson(record.value), "", 0, fields);
  return { timeMs: record.timestamp_ms, key: record.key?.slice(0, LABEL_MAX) ?? "(no key)", fields };
}

/**
 * Numbers in strings count too, as rows of CSV have them. NaN for anything else.
 * @param {number | string | undefined} value
 */
function toNumber(value) {
  const number = typeof value === "number" ? value : value !== undefined && NUMBER.test(value) ? Number(value) : NaN;
  return Math.abs(number) < 1e300 ? number : NaN;
}

/**
 * The fields that can be drawn, ids and times last; and those that can be grouped by.
 * @param {Sample[]} samples
 */
export function listFields(samples) {
  /** @type {Set<string>} */
  const numeric = new Set();
  /** @type {Set<string>} */
  const all = new Set();

  for (const { fields } of samples) {
    for (const [name, value] of fields) {
      if (all.size < 10 * FIELDS_MAX) all.add(name);
      if (!numeric.has(name) && all.has(name) && !Number.isNaN(toNumber(value))) numeric.add(name);
    }
  }
  return {
    numeric: [...numeric].sort((a, b) => Number(NOT_MEASURED.test(a)) - Number(NOT_MEASURED.test(b))),
    labels: [...all].filter((name) => !numeric.has(name) || NOT_MEASURED.test(name)),
  };
}

/**
 * A line for each of the labels with the most samples. With many samples, a point is the mean
 * of an interval; the figures beside the lines are exact.
 * @param {Sample[]} samples
 * @param {string} field
 * @param {(sample: Sample) => string} labelOf
 */
export function toSeries(samples, field, labelOf) {
  /** @type {Map<string, {timeMs: number, value: number}[]>} */
  const groups = new Map();

  for (const sample of samples) {
    const value = toNumber(sample.fields.get(field));
    if (Number.isNaN(value) || sample.timeMs < 0 || sample.timeMs > 8e15) continue;
    const label = labelOf(sample);
    const points = groups.get(label) ?? [];
    points.push({ timeMs: sample.timeMs, value });
    groups.set(label, points);
  }
  const shown = [...groups].sort((a, b) => b[1].length - a[1].length).slice(0, SERIES_MAX)
    .sort((a, b) => a[0].localeCompare(b[0], "en", { numeric: true }));
  const exact = [...new Set(shown.flatMap(([, points]) => points.map((point) => point.timeMs)))].sort((a, b) => a - b);
  // A power of two, so that the intervals stay the same while records arrive.
  const intervalMs = exact.length > POINTS_MAX
    ? 2 ** Math.ceil(Math.log2(((exact.at(-1) ?? 0) - exact[0]) / POINTS_MAX)) : 1;
  const intervalOf = (/** @type {number} */ ms) => Math.floor(ms / intervalMs) * intervalMs;
  const places = new Map([...new Set(exact.map(intervalOf))].map((ms, place) => [ms, place]));

  const series = shown.map(([label, points]) => {
    const sums = new Float64Array(places.size);
    const counts = new Uint32Array(places.size);
    let [last, min, max, total] = [points[0], Infinity, -Infinity, 0];

    for (const point of points) {
      const place = places.get(intervalOf(point.timeMs)) ?? 0;
      sums[place] += point.value;
      counts[place]++;
      last = point.timeMs >= last.timeMs ? point : last;
      min = Math.min(min, point.value);
      max = Math.max(max, point.value);
      total += point.value;
    }
    const values = Array.from(sums, (added, place) => counts[place] > 0 ? added / counts[place] : null);
    return { label, values, last: last.value, min, max, mean: total / points.length, count: points.length };
  });
  return { times: [...places.keys()].map((ms) => ms / 1000), series, intervalMs, groupCount: groups.size };
}
