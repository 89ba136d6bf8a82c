// SPDX-License-Identifier: Apache-2.0
// The recent log lines of all brokers, the newest first.
import { useMemo } from "preact/hooks";
import { timestamp } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { Field, Filter, useFiltered, useParameter } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Empty, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

/** The message of an audit line has these already, or needs none. */
const AUDIT_FIELDS = ["request", "request_id", "address", "principal"];

/** @type {Record<string, {label: string, test: (line: LogLine) => boolean}>} */
const KINDS = {
  "": { label: "All but granted access", test: ({ event }) => event !== "login.accepted" && event !== "allowed" },
  warnings: { label: "Warnings and errors", test: ({ level }) => level !== "info" },
  changes: { label: "Changes", test: ({ event }) => event.startsWith("change_") || event === "rule_removed" },
  refusals: { label: "Refused access",
    test: ({ event }) => ["login.refused", "login.required", "denied", "would_deny"].includes(event) },
  all: { label: "Everything", test: () => true },
};

/** @param {Events | undefined} data */
function eventRows(data) {
  const rows = data?.brokers.flatMap(({ id, events }) => events.map((line, at) => {
    const { time, level, event, message = "", ...fields } = line;
    const details = Object.entries(fields).filter(([name, value]) => value !== "" && !AUDIT_FIELDS.includes(name))
      .map(([name, value]) => `${name}=${value}`).join("  ");
    return { key: `${id}/${at}`, broker: id, time, level, event, message, details };
  })) ?? [];
  return rows.reverse().sort((a, b) => Number(a.time < b.time) - Number(a.time > b.time));
}

/** @typedef {ReturnType<typeof eventRows>[number]} EventRow */

/** @type {Column<EventRow>[]} */
const COLUMNS = [
  { name: "Time", kind: "time", cell: (row) => {
    const text = timestamp(Date.parse(row.time));
    return html`<span class="minor">${text.slice(0, 11)}</span>${text.slice(11, 19)}`;
  } },
  { name: "Broker", kind: "minor", cell: (row) => row.broker },
  { name: "Event", kind: "minor",
    cell: (row) => html`<${Badge} tone=${{ warn: "warn", error: "bad" }[row.level]}>${row.event}<//>` },
  { name: "Message", kind: "name", cell: (row) => html`${row.message}<small>${row.details}</small>` },
];

export function EventsPage() {
  /** @type {import("../lib/poll.js").Polled<Events>} */
  const polled = usePoll("events?limit=1000", 4000);
  const kind = useParameter("kind");
  const all = useMemo(() => eventRows(polled.data), [polled.data]);
  const { test } = KINDS[Object.hasOwn(KINDS, kind.value) ? kind.value : ""];
  const rows = useFiltered(all.filter(test), (row) => `${row.event} ${row.message} ${row.details}`);
  const silent = polled.data?.brokers.filter((broker) => !broker.answered).map((broker) => broker.id) ?? [];

  return html`<${PageHead} title="Events">
      <${Filter} label="Filter events" />
      <${Field} label="Show" options=${Object.entries(KINDS).map(([name, { label }]) => [name, label])} ...${kind} />
    <//>
    <${PollState} of=${polled} />
    ${silent.length > 0 && html`<div class="notice warn">
      This list lacks the events of brokers that did not answer: ${silent.join(", ")}
    </div>`}
    ${polled.data && html`<${Card}>
      <${Table} isMain columns=${COLUMNS} rows=${rows} keyOf=${(/** @type {EventRow} */ row) => row.key}
        empty=${html`<${Empty} title="No event matches" />`} />
    <//>
    <p class="muted">Each broker keeps its latest 1,000 log lines until it restarts.</p>`}`;
}
