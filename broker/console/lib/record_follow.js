// SPDX-License-Identifier: Apache-2.0
// Follows a topic by long polling. The cursor continues after a lost connection, without a gap.
import { get, path, query, sleep, toApiError } from "./api.js";
import { filterParameters } from "./record_keys.js";
import { recordSize } from "./record_scan.js";

const PAGE_RECORDS = 5000;
const FULL_PAGE_RECORDS = 3000; // the broker decodes about 1 MiB at a time
const FULL_PAGE_BYTES = 512 << 10;
const WAIT_MS = 5000;
const PAUSE_MS = 200;
const RETRY_MS = 1000;
/** The number of consecutive full pages after which `follow` skips ahead. */
const BACKLOG_PAGES = 25;

/**
 * @typedef {object} FollowEvent
 * @property {StoredRecord[]} records
 * @property {number} [unreadable] as in a page
 * @property {boolean} hasSkipped the backlog was too long, and the next event continues elsewhere
 * @property {import("./api.js").ApiError} [error] unless it is temporary, this is the last event
 */

/**
 * Runs until `signal` is aborted, or an error is permanent.
 * @param {string} topic
 * @param {(backlog: number) => Record<string, string | number | undefined>} startOf gives `offset` or `timestamp_ms`:
 *   at first for 0, and after a skip for the number of records that were read without catching up
 * @param {Record<string, string | undefined>} filter `partition`, `isolation`, and what filterParameters takes
 * @param {AbortSignal} signal
 * @param {(event: FollowEvent) => void} onEvent
 */
export async function follow(topic, startOf, filter, signal, onEvent) {
  let position = startOf(0);
  let backlog = 0;
  let fullPages = 0;
  let isConnected = false;

  while (!signal.aborted) {
    try {
      const parameters = { ...position, partition: filter.partition, isolation: filter.isolation, ...filterParameters(filter),
        decode: true, limit: PAGE_RECORDS, wait_ms: isConnected ? WAIT_MS : 0 };
      /** @type {RecordPage} */
      const page = await get(path`topics/${topic}/records` + query(parameters), signal);
      const size = page.records.reduce((total, record) => total + recordSize(record), 0);

      fullPages = page.examined >= FULL_PAGE_RECORDS || size > FULL_PAGE_BYTES ? fullPages + 1 : 0;
      backlog = fullPages > 0 ? backlog + page.examined : 0;
      const hasSkipped = fullPages === BACKLOG_PAGES;
      position = hasSkipped ? startOf(backlog) : { cursor: page.cursor };
      if (hasSkipped) fullPages = backlog = 0;
      isConnected = true;
      onEvent({ records: page.records, unreadable: page.unreadable, hasSkipped });
      await sleep(fullPages > 0 ? PAUSE_MS / 4 : PAUSE_MS, signal);
    } catch (thrown) {
      if (signal.aborted) return;
      const error = toApiError(thrown);
      isConnected = false;
      onEvent({ records: [], hasSkipped: false, error });
      if (!error.isTemporary) return;
      await sleep(RETRY_MS, signal);
    }
  }
}
