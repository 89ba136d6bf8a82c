// SPDX-License-Identifier: Apache-2.0
// Brokers, their disks and their share of the partitions; draining one.
import { path, send } from "../lib/api.js";
import { bytes, bytesPerSecond, count, plural, UNKNOWN } from "../lib/format.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { recordTrend, sum, trafficRates } from "../lib/trends.js";
import { Action, Dialog } from "../ui/dialog.js";
import { html } from "../ui/html.js";
import { Badge, Card, Meter, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { BalanceDialog, ElectDialog, Moves } from "./moves.js";

/**
 * @param {Brokers | undefined} cluster
 * @param {import("../lib/poll.js").Polled<BrokersStats>} traffic
 */
export function brokerRows(cluster, { data, previous }) {
  return cluster?.brokers.map((broker) => {
    const [stats, before] = [data, previous].map((response) => response?.brokers.find(({ id }) => id === broker.id));
    return {
      ...broker,
      stats,
      rates: stats && trafficRates(before, stats, (data?.time_ms ?? 0) - (previous?.time_ms ?? 0)),
      isController: broker.id === cluster.controller,
      isUp: broker.state === "active" && stats?.reachable !== false,
    };
  }) ?? [];
}

/**
 * The cluster's trends of records in, bytes in and bytes out, with this response added.
 * @param {Brokers | undefined} cluster
 * @param {import("../lib/poll.js").Polled<BrokersStats>} traffic
 */
export function recordThroughput(cluster, traffic) {
  const rows = brokerRows(cluster, traffic);
  return /** @type {const} */ (["records", "bytesIn", "bytesOut"]).map((name) =>
    traffic.data && recordTrend(`cluster ${name}`, traffic.data.time_ms,
      sum(rows.map((row) => row.rates?.[name] ?? null))));
}

/** @typedef {ReturnType<typeof brokerRows>[number]} BrokerRow */

/** @param {BrokerRow} row */
function diskShare({ stats }) {
  return stats?.disk_bytes && stats.free_bytes !== null ? 1 - stats.free_bytes / stats.disk_bytes : null;
}

/** @param {BrokerRow} row */
function diskMeter(row) {
  const share = diskShare(row);
  return share === null ? UNKNOWN
    : html`<${Meter} share=${share} tone=${share > 0.9 ? "bad" : share > 0.8 ? "warn" : ""}
      label="${bytes(row.stats?.free_bytes)} free" />`;
}

/** @param {BrokerRow} row */
function stateBadges(row) {
  const state = row.isUp ? "up" : { active: "not answering", fenced: "down" }[row.state] ?? row.state;
  return html`<${Badge} tone=${row.isUp ? "good" : "bad"}>${state}<//>
    ${row.isController && html`<${Badge}>controller<//>`}
    ${row.draining && html`<${Badge} tone="warn">${row.replicas > 0 ? "draining" : "drained"}<//>`}
    ${row.isUp && row.out_of_sync > 0 && html`<${Badge} tone="warn">${count(row.out_of_sync)} out of sync<//>`}`;
}

/** @param {{broker: Broker}} props */
function DrainDialog({ broker: { id, draining, replicas } }) {
  async function run() {
    await send("PATCH", path`brokers/${id}`, { draining: !draining });
    return draining ? `Broker ${id} may get replicas again` : `Draining broker ${id}`;
  }

  return html`<${Dialog} title="${draining ? "Stop draining" : "Drain"} broker ${id}"
    submit=${draining ? "Stop draining" : "Drain"} run=${run}
    command=${command(draining ? "broker undrain" : "broker drain", [String(id)])}>
    <p>${draining ? "The broker may get replicas again. Those that have left return when you balance the cluster."
      : `Its ${plural(replicas, "replica")} move to other brokers, and it gets no new ones. A replica that no other
        broker can take stays.`}</p>
  <//>`;
}

/** @type {Column<BrokerRow>[]} */
export const BROKER_COLUMNS = [
  { name: "Broker", value: (row) => row.id, cell: (row) => html`<strong>${row.id}</strong>
    <small class="minor">${[`${row.host}:${row.port}`, row.rack && `rack ${row.rack}`,
      row.version].filter(Boolean).join(" · ")}</small>` },
  { name: "State", kind: "wrap", cell: stateBadges },
  { name: "Bytes in", kind: "number minor", value: (row) => row.rates?.bytesIn,
    cell: (row) => bytesPerSecond(row.rates?.bytesIn) },
  { name: "Stored", kind: "number minor", value: (row) => row.stats?.log_bytes,
    cell: (row) => bytes(row.stats?.log_bytes) },
  { name: "Disk", value: diskShare, cell: diskMeter },
  { name: "", kind: "number",
    cell: (row) => html`<a class="minor" href=${link("brokers", String(row.id))}
      aria-label="Settings of broker ${row.id}">Settings</a>
    ${" "}<${Action} label=${row.draining ? "Undrain" : "Drain"} name="broker ${row.id}" kind="quiet"
    needs="administrator" dialog=${() => html`<${DrainDialog} broker=${row} />`} />` },
];

/** @param {{rows: BrokerRow[]}} props */
function Balance({ rows }) {
  const [replicas, leaders] = [Math.max(1, ...rows.map((row) => row.replicas)),
    Math.max(1, ...rows.map((row) => row.leaders))];
  /** @type {Column<BrokerRow>[]} */
  const columns = [
    { name: "Broker", cell: (row) => row.id },
    { name: "Replicas", kind: "wide",
      cell: (row) => html`<${Meter} share=${row.replicas / replicas} label=${count(row.replicas)} />` },
    { name: "Leaders", kind: "wide",
      cell: (row) => html`<${Meter} share=${row.leaders / leaders} label=${count(row.leaders)} />` },
  ];

  return html`<${Card} title="Balance" actions=${html`
      <${Action} label="Elect preferred leaders" needs="administrator" dialog=${() => html`<${ElectDialog} />`} />
      <${Action} label="Plan a balance" needs="administrator" dialog=${() => html`<${BalanceDialog} />`} />`}>
    <${Table} columns=${columns} rows=${rows} keyOf=${(/** @type {Broker} */ row) => row.id} />
  <//>`;
}

/** @param {import("../app.js").Cluster} props */
export function BrokersPage({ brokers, traffic }) {
  const rows = brokerRows(brokers.data, traffic);

  return html`<${PageHead} title="Brokers" />
    <${PollState} of=${brokers} />
    ${brokers.data && html`
      <${Card}>
        <${Table} isMain columns=${BROKER_COLUMNS} rows=${rows} sort="Broker"
          keyOf=${(/** @type {Broker} */ row) => row.id} />
      <//>
      <${Balance} rows=${rows} />
      <${Moves} />`}`;
}
