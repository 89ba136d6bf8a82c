// SPDX-License-Identifier: Apache-2.0
// Numbers and times for people. An unknown value is a dash.

/** @typedef {number | null | undefined} Amount */

export const UNKNOWN = "–";
const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const precise = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 15 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {Amount} value */
export function count(value) {
  return typeof value === "number" ? whole.format(value) : UNKNOWN;
}

/** @param {Amount} value */
export function decimal(value) {
  if (typeof value !== "number") return UNKNOWN;
  const size = Math.abs(value);
  if (size >= 1e15 || (size < 1e-6 && size > 0)) return value.toExponential(3);
  return precise.format(value);
}

/** @param {Amount} value */
export function perSecond(value) {
  return typeof value === "number" ? `${compact.format(Math.round(value * 10) / 10)}/s` : UNKNOWN;
}

/** @param {Amount} value */
export function bytes(value) {
  if (typeof value !== "number") return UNKNOWN;
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 5);
  const scaled = value / 1024 ** power;
  const digits = power > 0 && scaled < 100 && !Number.isInteger(scaled) ? 1 : 0;
  return `${scaled.toFixed(digits)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}

/** @param {Amount} value */
export function bytesPerSecond(value) {
  return typeof value === "number" ? `${bytes(value)}/s` : UNKNOWN;
}

/** @param {Amount} ms */
export function duration(ms) {
  if (typeof ms !== "number") return UNKNOWN;
  const s = Math.round(Math.max(ms, 0) / 1000);
  if (s < 120) return `${s} s`;
  if (s < 7200) return `${Math.round(s / 60)} min`;
  return s < 172_800 ? `${Math.round(s / 3600)} h` : `${count(s / 86_400)} days`;
}

/**
 * Local time, as 2026-03-01 08:15:00.250; the number itself if it is no date, or -1 for none.
 * @param {number} ms
 */
export function timestamp(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return ms === -1 || Number.isNaN(local.getTime()) ? String(ms) : local.toISOString().replace("T", " ").slice(0, -1);
}

/** @param {number} ms as the value of an input of type datetime-local */
export function inputTime(ms) {
  return timestamp(ms).slice(0, 19).replace(" ", "T");
}

/** @param {number} ms */
export function timeOfDay(ms) {
  return timestamp(ms).slice(11, 19);
}

/**
 * @param {number} amount
 * @param {string} noun
 */
export function plural(amount, noun) {
  return `${count(amount)} ${noun}${amount === 1 ? "" : "s"}`;
}

/**
 * The API's messages begin in lower case.
 * @param {string} text
 */
export function sentence(text) {
  return text.replace(/^[a-z]+(?= )/, (word) => word[0].toUpperCase() + word.slice(1)).replace(/[^.]$/, "$&.");
}
