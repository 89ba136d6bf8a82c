// SPDX-License-Identifier: Apache-2.0
// MQTT sessions. The broker searches and pages the list, as it may have 100,000 of them.
import { useEffect, useState } from "preact/hooks";
import { path, query, send } from "../lib/api.js";
import { count, duration, timestamp } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link, useRoute } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Filter } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Empty, Figures, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

const PAGE_ROWS = 50;
const LIST_POLL_MS = 10_000;
const TYPING_PAUSE_MS = 250;
const SHORT_ID_CHARACTERS = 80;

/**
 * @typedef {object} MqttSession
 * @property {string} client_id
 * @property {string} principal
 * @property {string} host
 * @property {number | null} broker
 * @property {number} since_ms
 * @property {number} expiry_ms
 * @property {boolean} has_will
 * @property {number} filter_count
 * @property {number} in_flight
 * @property {number | null} backlog
 */

/** @param {string} text its control characters are written out, as in \x0a */
function visible(text) {
  return text.replace(/\p{Cc}/gu, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** @param {string} id */
function shortId(id) {
  const characters = Array.from(visible(id));
  return characters.slice(0, SHORT_ID_CHARACTERS).join("") + (characters.length > SHORT_ID_CHARACTERS ? "…" : "");
}

/** @param {MqttSession} session */
function userOf(session) {
  return session.principal.replace(/^User:/, "");
}

/** @param {MqttSession} session */
function linkOf(session) {
  return link("mqtt", session.client_id) + query({ principal: session.principal });
}

/** @param {MqttSession} session */
function sinceOf(session) {
  return timestamp(session.since_ms).replace(/\.\d+$/, "");
}

/** @param {{session: MqttSession}} props */
function SessionState({ session: { broker } }) {
  return broker === null ? html`<${Badge}>offline<//>` : html`<${Badge} tone="good">on broker ${broker}<//>`;
}

/** @type {Column<MqttSession>[]} None has a `value`: sorting one page of many would mislead. */
const SESSION_COLUMNS = [
  { name: "Client id", kind: "name", cell: (row) => html`<a href=${linkOf(row)}>${shortId(row.client_id)}</a>` },
  { name: "User", kind: "minor", cell: userOf },
  { name: "State", cell: (row) => html`<${SessionState} session=${row} />` },
  { name: "Since", kind: "minor", cell: sinceOf },
  { name: "Filters", kind: "number minor", cell: (row) => count(row.filter_count) },
  { name: "In flight", kind: "number minor", cell: (row) => count(row.in_flight) },
  { name: "Backlog", kind: "number", cell: (row) => count(row.backlog) },
];

/** @type {Column<string>[]} */
const FILTER_COLUMNS = [{ name: "Filter", kind: "name", value: visible }];

/** @param {{contains: string}} props */
function SessionList({ contains }) {
  // The `after` of each page that was opened; the last one is shown.
  const [afters, setAfters] = useState(/** @type {string[]} */ ([]));
  /** @type {import("../lib/poll.js").Polled<{sessions: MqttSession[], next: string | null}>} */
  const page = usePoll(`mqtt/sessions${query({ contains, after: afters.at(-1), limit: PAGE_ROWS })}`, LIST_POLL_MS);
  const next = page.data?.next;
  const empty = afters.length > 0 ? html`<${Empty} title="No more sessions" />`
    : contains ? html`<${Empty} title="No client id or user contains this text" />`
      : html`<${Empty} title="No MQTT sessions">A session appears once an MQTT client connects with a client id.<//>`;

  return html`<${PollState} of=${page} />
    ${page.data && html`<${Card}>
      <${Table} columns=${SESSION_COLUMNS} rows=${page.data.sessions} pageRows=${PAGE_ROWS} empty=${empty}
        keyOf=${(/** @type {MqttSession} */ row) => JSON.stringify([row.client_id, row.principal])} />
      ${(next || afters.length > 0) && html`<div class="bar">
        <span>Page ${count(afters.length + 1)}</span>
        <button type="button" disabled=${afters.length === 0} onClick=${() => setAfters(afters.slice(0, -1))}>Previous</button>
        <button type="button" disabled=${!next} onClick=${() => next && setAfters([...afters, next])}>Next</button>
      </div>`}
    <//>`}`;
}

export function MqttSessionsPage() {
  const typed = useRoute().parameters.filter ?? "";
  const [contains, setContains] = useState(typed);

  useEffect(() => {
    const timer = setTimeout(() => setContains(typed), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return html`<${PageHead} title="MQTT sessions"><${Filter} label="Find a client id or user" /><//>
    <${SessionList} key=${contains} contains=${contains} />`;
}

/** @param {{session: MqttSession}} props */
function DeleteSessionDialog({ session }) {
  const id = session.client_id;

  async function run() {
    await send("DELETE", path`mqtt/sessions/${id}` + query({ principal: session.principal }));
    location.hash = link("mqtt");
    return `Deleted the session of ${shortId(id)}`;
  }

  return html`<${Dialog} title="Delete the session of ${shortId(id)}" submit="Delete" isDangerous run=${run}
    command=${command("mqtt delete", [id], [["--user", userOf(session)]])}>
    <p>This closes the client's connection, and deletes its subscriptions and its will. It does not get the messages of its
      backlog; the records stay in their topics. The client can connect again with a new session.</p>
  <//>`;
}

/** @param {{id: string}} props */
export function MqttSessionPage({ id }) {
  const { principal } = useRoute().parameters;
  /** @type {import("../lib/poll.js").Polled<MqttSession & {filters: string[]}>} */
  const polled = usePoll(path`mqtt/sessions/${id}` + query({ principal }));
  const session = polled.data;

  return html`<${PageHead} title=${shortId(id)} parent=${["MQTT sessions", link("mqtt")]}
    badge=${session && html`<${SessionState} session=${session} />`}>
      ${session && html`<${Action} label="Delete" needs="administrator"
        dialog=${() => html`<${DeleteSessionDialog} session=${session} />`} />`}
    <//>
    <${PollState} of=${polled} />
    ${session && html`
      <${Figures} figures=${[
        ["Backlog", count(session.backlog), "records, whether or not they match"],
        ["In flight", count(session.in_flight), "sent and not acknowledged"],
        ["Expiry", duration(session.expiry_ms), "after the connection ends"],
      ]} />
      <${Figures} isCompact figures=${[
        ["User", userOf(session)],
        ["Address", session.host],
        [session.broker === null ? "Offline since" : "Connected since", sinceOf(session)],
        ["Will", session.has_will ? "yes" : "no"],
      ]} />
      <${Card} title="Subscriptions">
        <${Table} columns=${FILTER_COLUMNS} rows=${session.filters} sort="Filter" keyOf=${String}
          empty=${html`<${Empty} title="No subscriptions" />`} />
      <//>
      ${shortId(id) !== visible(id) && html`<p class="muted">Client id: <code>${visible(id)}</code></p>`}`}`;
}
