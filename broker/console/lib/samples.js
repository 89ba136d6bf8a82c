// SPDX-License-Identifier: Apache-2.0
// Turns records into the lines of a chart.
import { describeKey } from "./record_keys.js";
import { parseJson } from "./record_text.js";

export const SERIES_MAX = 12;
/** The field of a record that is a bare number, as many sensors send. */
const WHOLE_VALUE = "(value)";
const FIELDS_MAX = 100;
const DEPTH_MAX = 6;
const ELEMENTS_MAX = 16;
const LABEL_MAX = 100;
const KEY_LENGTH = 200;
const POINTS_MAX = 1000;
const SAMPLES_MAX = 100_000;
const KEPT_FIELDS_MAX = 1_000_000;
const LISTED_SAMPLES = 5000;
/** A pause interrupts a line if it exceeds this multiple of the usual pause, and of one second. */
const GAP_FACTOR = 10;
/** A timestamp is stray if its distance from most others exceeds this multiple of their span. */
const STRAY_FACTOR = 100;
const STRAY_SPAN_MIN_MS = 60_000;
const IMPORT_MS_MAX = 60_000;
const NUMBER = /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/;
const DATE = /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)? ?(Z|[+-]\d\d:?\d\d)?)?$/;
const TIME_NAME = /time|date|(^|[._])(ts|at)$|[a-z]At$/i;
const NOT_MEASURED = /(^|[._])(id|seq|ts|time|timestamp|timestamp_ms|version|[Yy]ear)$|[a-z]Id$/;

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
  } else if (typeof value === "boolean") {
    fields.set(name || WHOLE_VALUE, Number(value));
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
  const key = record.key === null ? "(no key)" : describeKey(record, "", KEY_LENGTH).text;
  return { timeMs: record.timestamp_ms, key, fields };
}

/** @param {Sample[]} samples */
export function newestThatFit(samples) {
  let [first, fields] = [samples.length, 0];
  while (first > 0 && samples.length - first < SAMPLES_MAX && fields < KEPT_FIELDS_MAX) {
    fields += samples[--first].fields.size;
  }
  return samples.slice(first);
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
 * A date, a year, or a number whose size tells its unit. NaN for anything else.
 * @param {number | string | undefined} value
 */
function toTimeMs(value) {
  if (typeof value === "string" && DATE.test(value)) return Date.parse(value.replace(" ", "T").replace(" ", ""));
  const number = toNumber(value);
  if (Number.isInteger(number) && number >= 1000 && number < 3000) return Date.UTC(number, 0);
  return number < 1e8 || number >= 1e20 ? NaN
    : Math.floor(number < 1e11 ? number * 1e3 : number < 1e14 ? number : number < 1e17 ? number / 1e3 : number / 1e6);
}

/**
 * The samples that have a time in this field, at that time.
 * @param {Sample[]} samples
 * @param {string} field
 */
export function timedBy(samples, field) {
  return samples.map((sample) => ({ ...sample, timeMs: toTimeMs(sample.fields.get(field)) }))
    .filter(({ timeMs }) => !Number.isNaN(timeMs));
}

/** @param {Sample[]} samples */
function spanMs(samples) {
  const times = Float64Array.from(samples, (sample) => sample.timeMs).sort();
  return times.length > 0 ? times[times.length - 1] - times[0] : 0;
}

/**
 * Of an imported table, the field whose times span far more than the import did; else empty.
 * @param {Sample[]} samples
 * @param {string[]} fields
 */
export function importedTimeField(samples, fields) {
  const recent = samples.slice(-LISTED_SAMPLES);
  const importMs = spanMs(recent);
  return fields.slice(0, 5).find((field) => importMs < IMPORT_MS_MAX
    && spanMs(timedBy(recent, field)) > STRAY_FACTOR * Math.max(importMs, 1000)) ?? "";
}

/**
 * All fields; those that can be drawn, ids and times last; those to group by, which have no fractions; and times.
 * @param {Sample[]} samples
 */
export function listFields(samples) {
  const [all, numeric, fractional, times] = Array.from({ length: 4 }, () => /** @type {Set<string>} */ (new Set()));

  for (const { fields } of samples.slice(-LISTED_SAMPLES)) {
    for (const [name, value] of fields) {
      if (!all.has(name) && all.size < 10 * FIELDS_MAX) {
        all.add(name);
        const isNamedSo = (toNumber(value) < 3000 ? /^year$/i : TIME_NAME).test(name);
        if (!Number.isNaN(toTimeMs(value)) && (DATE.test(String(value)) || isNamedSo)) times.add(name);
      }
      if (!all.has(name) || fractional.has(name) || Number.isNaN(toNumber(value))) continue;
      numeric.add(name);
      if (!Number.isInteger(toNumber(value))) fractional.add(name);
    }
  }
  const isMeasured = (/** @type {string} */ name) => Number(numeric.has(name) && !NOT_MEASURED.test(name) && !times.has(name));
  return {
    all: [...all].filter((name) => name !== WHOLE_VALUE),
    numeric: [...numeric].sort((a, b) => isMeasured(b) - isMeasured(a)),
    labels: [...all].filter((name) => !fractional.has(name) || !isMeasured(name)).sort((a, b) => isMeasured(a) - isMeasured(b)),
    times: [...times],
  };
}

/**
 * The times that are drawn. One device without a clock would make the axis begin in 1970.
 * @param {Sample[]} samples
 */
function plausibleTimes(samples) {
  const times = Float64Array.from(samples.map((sample) => sample.timeMs)).sort();
  const margin = Math.floor(times.length / 10);
  const [low, high] = [times[margin], times[times.length - 1 - margin]];
  const reach = STRAY_FACTOR * Math.max(high - low, STRAY_SPAN_MIN_MS);
  return [Math.max(low - reach, -8e15), Math.min(high + reach, 8e15)];
}

/** @param {number[]} times */
function ascending(times) {
  return Array.from(Float64Array.from(times).sort()).filter((time, at, all) => time !== all[at - 1]);
}

/**
 * The times after which a line pauses.
 * @param {number[]} times ascending, without repeats
 */
function pauseStarts(times) {
  const steps = times.slice(1).map((time, at) => time - times[at]);
  const usual = [...steps].sort((a, b) => a - b)[Math.floor(steps.length * 0.9)];
  return times.filter((_, at) => steps[at] > GAP_FACTOR * Math.max(usual, 1000));
}

/**
 * With six significant digits, or as many more as the values' whole part or their range needs.
 * @param {number} total
 * @param {number} amount
 * @param {number} min
 * @param {number} max
 */
function roundedMean(total, amount, min, max) {
  const mean = total / amount;
  const step = 10 ** Math.floor(Math.log10(Math.min(Math.abs(mean) / 1e5, (max - min) / 1e3, 1)));
  return Math.min(Math.max(amount > 1 && step > 0 ? Math.round(mean / step) * step : mean, min), max);
}

/**
 * A line for each of the labels with the most samples. With many samples, a point is the mean
 * of an interval; the figures beside the lines are those of all samples.
 * @param {Sample[]} samples
 * @param {string} field
 * @param {(sample: Sample) => string} labelOf
 */
export function toSeries(samples, field, labelOf) {
  /** @type {Map<string, {timeMs: number, value: number}[]>} */
  const groups = new Map();
  const [fromMs, untilMs] = plausibleTimes(samples);
  const drawn = samples.filter(({ timeMs }) => timeMs >= fromMs && timeMs <= untilMs);
  let textCount = 0;

  for (const sample of drawn) {
    const value = toNumber(sample.fields.get(field));
    if (Number.isNaN(value)) {
      textCount += Number(Boolean(sample.fields.get(field)));
      continue;
    }
    const label = labelOf(sample);
    const points = groups.get(label) ?? [];
    points.push({ timeMs: sample.timeMs, value });
    groups.set(label, points);
  }
  const shown = [...groups].sort((a, b) => b[1].length - a[1].length).slice(0, SERIES_MAX)
    .sort((a, b) => a[0].localeCompare(b[0], "en", { numeric: true }));
  const exact = ascending(shown.flatMap(([, points]) => points.map((point) => point.timeMs)));
  // A power of two, so that the intervals stay the same while records arrive.
  const intervalMs = exact.length > POINTS_MAX
    ? 2 ** Math.ceil(Math.log2(((exact.at(-1) ?? 0) - exact[0]) / POINTS_MAX)) : 1;
  const intervalOf = (/** @type {number} */ ms) => Math.floor(ms / intervalMs) * intervalMs;
  const gaps = shown.map(([, points]) =>
    pauseStarts(ascending(points.map((point) => intervalOf(point.timeMs)))).map((ms) => ms + intervalMs));
  const places = new Map(ascending([...exact.map(intervalOf), ...gaps.flat()]).map((ms, place) => [ms, place]));

  const series = shown.map(([label, points], line) => {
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
    /** @type {(number | null | undefined)[]} undefined: the line goes on; null: it is interrupted */
    const values = Array.from(sums, (added, place) =>
      counts[place] > 0 ? roundedMean(added, counts[place], min, max) : undefined);
    for (const ms of gaps[line]) values[places.get(ms) ?? 0] = null;
    const mean = roundedMean(total, points.length, min, max);
    return { label, values, last: last.value, min, max, mean, count: points.length };
  });
  const times = [...places.keys()].map((ms) => ms / 1000);
  return { times, series, intervalMs, groupCount: groups.size, strayCount: samples.length - drawn.length, textCount };
}
