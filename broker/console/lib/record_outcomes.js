// SPDX-License-Identifier: Apache-2.0
// Finds out how the transactions of records ended, by reading their offsets again as committed.
import { get, path, query } from "./api.js";

const PAGE_MAX = 10_000;

/**
 * @param {StoredRecord[]} pending of one partition, ascending
 * @param {AbortSignal} signal
 */
async function resolvePartition(pending, signal) {
  const { topic, partition, offset } = pending[0];
  const limit = Math.min(pending[pending.length - 1].offset - offset + 1, PAGE_MAX);
  const parameters = query({ partition, offset, limit, isolation: "read_committed" });
  /** @type {RecordPage} */
  const page = await get(path`topics/${topic}/records` + parameters, signal);
  const committed = new Set(page.records.map((record) => record.offset));
  const next = page.next_offset ?? offset;
  const start = Math.max(offset, ...page.skipped.map((range) => range.offset + range.count));

  for (const record of pending) {
    record.transaction = record.offset >= next ? "open" : record.offset < start ? "unknown"
      : committed.has(record.offset) ? "committed" : "aborted";
  }
  const rest = pending.filter((record) => record.offset >= next);
  if (next > offset && rest.length > 0) await resolvePartition(rest, signal);
}

/**
 * Sets `transaction` of the transactional records that have none, or "open". It never throws.
 * @param {StoredRecord[]} records
 * @param {AbortSignal} signal
 */
export async function resolveOutcomes(records, signal) {
  const pending = records.filter((record) => record.transactional && (record.transaction ?? "open") === "open");

  for (const partition of new Set(pending.map((record) => record.partition))) {
    const own = pending.filter((record) => record.partition === partition).sort((a, b) => a.offset - b.offset);
    await resolvePartition(own, signal).catch(() => own.forEach((record) => record.transaction ??= "unknown"));
  }
}
