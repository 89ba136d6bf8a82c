// SPDX-License-Identifier: Apache-2.0
// Reads the stored records of a topic from one end, merging its partitions by time. The API
// reads only forwards, so the newest records are read in windows that move backwards.
import { ApiError, get, path, query } from "./api.js";
import { filterParameters } from "./record_keys.js";
import { resolveOutcomes } from "./record_outcomes.js";

/** Limits of one call of `load`, and of what a scan keeps. */
const EXAMINED_MAX = 1_000_000;
const LOAD_MS_MAX = 20_000;
const KEPT_BYTES_MAX = 64 << 20;
const PAGE_MAX = 10_000;
const PARALLEL_REQUESTS = 3; // browsers allow six connections to a host

/**
 * @typedef {object} ScanOptions
 * @property {string} [from] "oldest", "offset" or "time"; otherwise the newest records come first
 * @property {number} [at] that offset or time
 * @property {string} [partition]
 * @property {string} [key]
 * @property {string} [contains]
 * @property {string} [keyType]
 * @property {string} [where]
 * @property {string} [isolation]
 *
 * @typedef {object} Range The offsets of a partition that have not been read.
 * @property {number} partition
 * @property {number} low
 * @property {number} high
 * @property {number} window offsets of the next request
 * @property {number} steady requests until the window may grow again
 * @property {number} edge unread records are assumed to rank behind it; in a search, the number of requests
 * @property {boolean} needsSeek `low` is still to be found by time
 */

/** @param {StoredRecord} record */
export function recordSize(record) {
  const headers = record.headers ? JSON.stringify(record.headers).length : 0;
  return 100 + headers + (record.key?.length ?? 0) + (record.value?.length ?? 0) + (record.value_base64?.length ?? 0);
}

export class RecordScan {
  /** @type {StoredRecord[]} */
  #found = [];
  /** @type {Range[]} */
  #ranges = [];
  #keptBytes = 0;
  #isOpen = false;
  examined = 0;
  /** Records that a filter left out because they are not JSON, or not decoded. */
  unreadable = 0;
  /** Offsets in all ranges, at the start. */
  total = 0;
  /** @type {number[]} Partitions without a leader. */
  unavailable = [];

  /**
   * @param {string} topic
   * @param {ScanOptions} options
   */
  constructor(topic, options) {
    this.topic = topic;
    this.options = options;
    this.direction = ["oldest", "offset", "time"].includes(options.from ?? "") ? 1 : -1;
    this.isSearch = Boolean(options.key || options.contains || options.where);
  }

  get remaining() {
    return this.#ranges.reduce((total, range) => total + Math.max(range.high - range.low, 0), 0);
  }

  get isFull() {
    return this.#keptBytes > KEPT_BYTES_MAX;
  }

  /** Those records before which no unread one belongs; of a search, all matches so far. */
  get records() {
    const frontier = this.isSearch || this.isFull ? Infinity : this.#unfinished()[0]?.edge ?? Infinity;
    return this.#found.filter((record) => this.#rank(record) <= frontier).sort((a, b) =>
      this.#rank(a) - this.#rank(b) || a.partition - b.partition || this.direction * (a.offset - b.offset));
  }

  /**
   * Reads until there are `wanted` records, the topic ends, or a limit is reached. It can be
   * called again after that, and after an error or an abort.
   * @param {number} wanted
   * @param {AbortSignal} signal
   * @param {() => void} onProgress
   */
  async load(wanted, signal, onProgress) {
    if (!this.#isOpen) await this.#open(wanted, signal);
    const examinedMax = this.examined + EXAMINED_MAX;
    const deadlineMs = performance.now() + LOAD_MS_MAX;

    while (this.examined < examinedMax && performance.now() < deadlineMs && !this.isFull) {
      const unfinished = this.#unfinished();
      const isRoundOver = !this.isSearch || unfinished[0]?.edge === unfinished.at(-1)?.edge;
      if (unfinished.length === 0 || (isRoundOver && this.records.length >= wanted)) return;
      const next = unfinished.filter((range) => !this.isSearch || range.edge === unfinished[0].edge);
      const results = await Promise.allSettled(next.slice(0, PARALLEL_REQUESTS).map((range) => this.#read(range, signal)));
      for (const result of results) if (result.status === "rejected") throw result.reason;
      onProgress();
    }
  }

  /** @param {StoredRecord} record */
  #rank(record) {
    return this.direction * (this.#ranges.length === 1 ? record.offset : record.timestamp_ms);
  }

  /** The one that is furthest behind comes first. */
  #unfinished() {
    return this.#ranges.filter((range) => range.low < range.high)
      .sort((a, b) => Number(a.edge > b.edge) - Number(a.edge < b.edge));
  }

  /**
   * @param {number} wanted
   * @param {AbortSignal} signal
   */
  async #open(wanted, signal) {
    const { from, at = 0, partition, isolation } = this.options;
    /** @type {Topic} */
    const topic = await get(path`topics/${this.topic}` + query({ isolation }), signal);
    const chosen = topic.partitions.filter((row) => !partition || String(row.partition) === partition);

    if (chosen.length === 0) throw new ApiError(404, `the topic has no partition ${partition}`);
    this.unavailable = chosen.filter((row) => row.end_offset === null).map((row) => row.partition);
    this.#ranges = chosen.map((row) => ({
      partition: row.partition,
      low: Math.max(row.start_offset ?? 0, from === "offset" ? at : 0),
      high: row.end_offset ?? 0,
      window: this.isSearch ? 1000 : Math.min(Math.ceil(wanted / chosen.length) + 1, PAGE_MAX),
      steady: 0,
      edge: this.isSearch ? 0 : -Infinity,
      needsSeek: from === "time",
    }));
    this.total = this.remaining;
    this.#isOpen = true;
  }

  /**
   * @param {Parameters<typeof query>[0]} parameters
   * @param {AbortSignal} signal
   * @returns {Promise<RecordPage>}
   */
  #getPage(parameters, signal) {
    return get(path`topics/${this.topic}/records` + query({ ...parameters, isolation: this.options.isolation }), signal);
  }

  /**
   * @param {Range} range
   * @param {AbortSignal} signal
   */
  async #read(range, signal) {
    const { partition } = range;
    const { at, isolation } = this.options;

    if (range.needsSeek) {
      const first = await this.#getPage({ partition, timestamp_ms: at, limit: 1 }, signal);
      // A page that ran out of time among aborted records has none, but is not the end.
      range.low = first.records[0]?.offset ?? (first.examined > 0 ? first.next_offset : undefined) ?? range.high;
      range.needsSeek = false;
      return;
    }
    const offset = this.direction > 0 ? range.low : Math.max(range.low, range.high - range.window);
    const limit = Math.min(range.window, range.high - offset, PAGE_MAX);
    const page = await this.#getPage({ partition, offset, limit, decode: true, ...filterParameters(this.options) }, signal);
    // A page that makes no progress is at the end of the partition.
    const next = page.next_offset !== undefined && page.next_offset > offset ? page.next_offset : range.high;

    signal.throwIfAborted();
    if (this.direction < 0 && next < range.high) {
      // The window was more than one response holds, and its end is what comes next.
      range.window = Math.max(1, Math.min(Math.floor((range.high - offset) / 2), Math.max(page.examined, next - offset)));
      range.steady = 4;
      return;
    }
    const records = page.records.filter((record) => record.offset < range.high);
    if (!isolation) await resolveOutcomes(records, signal);
    signal.throwIfAborted();
    this.#accept(range, records);
    this.examined += Math.min(page.examined, range.high - offset);
    this.unreadable += page.unreadable ?? 0;
    if (this.direction > 0) range.low = next;
    else range.high = offset;
    // Beyond a page, a window grows only to cross the gaps that compaction has left.
    const hasGaps = page.examined < limit || next > offset + limit;
    if (range.steady > 0) range.steady--;
    else range.window = Math.min(range.window * 2, hasGaps ? Number.MAX_SAFE_INTEGER : PAGE_MAX);
  }

  /**
   * @param {Range} range
   * @param {StoredRecord[]} records
   */
  #accept(range, records) {
    for (const record of records) {
      this.#found.push(record);
      this.#keptBytes += recordSize(record);
    }
    // Timestamps need not be in order, so one stray record must not end the reading of a partition.
    const ranks = records.map((record) => this.#rank(record));
    if (this.isSearch) range.edge++;
    else if (ranks.length > 0) range.edge = this.#ranges.length === 1 ? Math.max(...ranks) : Math.min(...ranks);
  }
}
