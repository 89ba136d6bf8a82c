// SPDX-License-Identifier: Apache-2.0
// The open transactions that read_committed readers of a topic wait for.
import { path } from "../lib/api.js";
import { duration, plural, timestamp } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { command } from "../lib/shell.js";
import { html } from "../ui/html.js";

const SHOWN_MAX = 3;
const POLL_MS = 5000;

/** @typedef {{partition: number, stable_offset: number, producer_id: number}} BlockedPartition */
/** @typedef {{transactional_id: string, state: string, started_ms: number, timeout_ms: number}} Transaction */

/** @param {{rows: BlockedPartition[]}} props those of one producer */
function OpenTransaction({ rows: [first, ...others] }) {
  /** @type {import("../lib/poll.js").Polled<Transaction>} */
  const { data } = usePoll(`producers/${first.producer_id}/transaction`, POLL_MS);
  const elsewhere = others.length > 0 ? ` and in ${plural(others.length, "other partition")}` : "";

  return html`<div class="notice warn">
    ${`Readers of committed records wait at offset ${first.stable_offset} of partition ${first.partition}${elsewhere} `}
    for the transaction of ${data ? html`<code>${data.transactional_id}</code>` : `producer ${first.producer_id}`}.
    ${data?.state === "ongoing" && html`
      ${` It began at ${timestamp(data.started_ms)} and times out after ${duration(data.timeout_ms)}. To end it now: `}
      <code>${command("transaction abort", [data.transactional_id])}</code>`}
  </div>`;
}

/**
 * Short transactions are left out: it shows those that two polls in a row have found.
 * @param {{topic: string}} props
 */
export function OpenTransactions({ topic }) {
  /** @type {import("../lib/poll.js").Polled<{partitions: BlockedPartition[]}>} */
  const { data, previous } = usePoll(path`topics/${topic}/transactions`, POLL_MS);
  const before = new Map(previous?.partitions.map((row) => [row.partition, row.stable_offset]));
  const rows = data?.partitions.filter((row) => before.get(row.partition) === row.stable_offset) ?? [];
  const producers = [...new Set(rows.map((row) => row.producer_id))];

  return html`${producers.slice(0, SHOWN_MAX).map((id) =>
      html`<${OpenTransaction} key=${id} rows=${rows.filter((row) => row.producer_id === id)} />`)}
    ${producers.length > SHOWN_MAX && html`<div class="notice warn">
      For ${plural(producers.length - SHOWN_MAX, "more open transaction")}, see <code>${command("explain topic", [topic])}</code>
    </div>`}`;
}
