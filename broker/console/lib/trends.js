// SPDX-License-Identifier: Apache-2.0
// Rates from counters, and the recent values that this tab has seen. Brokers keep no history.

const TREND_POINTS = 300;
const TRENDS_MAX = 5000;
/** A longer pause between two values is drawn as a gap. */
const GAP_S = 30;

/** @type {Map<string, Trend>} */
const trends = new Map();

/**
 * Per second; null if it is unknown, as after a restart.
 * @param {number | null | undefined} before
 * @param {number | null | undefined} now
 * @param {number} ms
 */
export function rate(before, now, ms) {
  return typeof before === "number" && typeof now === "number" && now >= before && ms > 0
    ? (now - before) * 1000 / ms : null;
}

/**
 * @param {Traffic | undefined} before
 * @param {Traffic} now
 * @param {number} ms
 */
export function trafficRates(before, now, ms) {
  return {
    records: rate(before?.produced_records, now.produced_records, ms),
    bytesIn: rate(before?.produced_bytes, now.produced_bytes, ms),
    bytesOut: rate(before?.fetched_bytes, now.fetched_bytes, ms),
  };
}

/**
 * The sum of those that are known; null if none is.
 * @param {(number | null)[]} values
 */
export function sum(values) {
  return values.reduce((total, value) => value === null ? total : (total ?? 0) + value, null);
}

/**
 * Adds a value, unless the trend has one of that time already.
 * @param {string} name
 * @param {number} timeMs
 * @param {number | null} value
 */
export function recordTrend(name, timeMs, value) {
  const trend = trends.get(name) ?? { times: [], values: [] };
  const time = timeMs / 1000;
  const last = trend.times.at(-1);

  if (last !== undefined && time <= last) return trend;
  if (last !== undefined && time - last > GAP_S) {
    trend.times.push(last + 1);
    trend.values.push(null);
  }
  trend.times.push(time);
  trend.values.push(value);
  trend.times.splice(0, trend.times.length - TREND_POINTS);
  trend.values.splice(0, trend.values.length - TREND_POINTS);
  trends.delete(name); // the least recently updated one comes first
  trends.set(name, trend);
  if (trends.size > TRENDS_MAX) trends.delete(trends.keys().next().value ?? "");
  return trend;
}
