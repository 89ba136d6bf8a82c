// SPDX-License-Identifier: Apache-2.0
import { bytes, bytesPerSecond, count, duration, perSecond, plural, UNKNOWN } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { sum } from "../lib/trends.js";
import { Chart } from "../ui/chart.js";
import { html } from "../ui/html.js";
import { Card, Empty, Figures, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { BROKER_COLUMNS, brokerRows, recordThroughput } from "./brokers.js";
import { GROUP_COLUMNS, groupRows, useGroups } from "./groups.js";
import { Health } from "./health.js";
import { NoTopics, TOPIC_COLUMNS, topicRows } from "./topics.js";

const LISTED = 5;

/**
 * @template Row
 * @param {Column<Row>[]} columns
 * @param {string[]} names
 */
function pickColumns(columns, names) {
  return columns.filter((column) => names.includes(column.name))
    .map(({ name, kind, cell, value }) => ({ name, kind, cell: cell ?? ((/** @type {Row} */ row) => value?.(row)) }));
}

/** @param {import("../app.js").Cluster} props */
export function OverviewPage({ problems, brokers, traffic }) {
  const topics = usePoll("stats/topics", 4000);
  const groups = useGroups();
  const rows = brokerRows(brokers.data, traffic);
  const busiest = topicRows(topics).sort((a, b) => (b.rates.records ?? 0) - (a.rates.records ?? 0)
    || (b.size_bytes ?? 0) - (a.size_bytes ?? 0));
  const lagging = groupRows(groups.data).sort((a, b) => (b.lag ?? -1) - (a.lag ?? -1));
  const [records, bytesIn, bytesOut] = recordThroughput(brokers.data, traffic);
  const [worst] = lagging;

  return html`<${PageHead} title="Overview" />
    <${Health} problems=${problems} />
    <${Figures} figures=${[
      ["Brokers up", brokers.data ? `${rows.filter((row) => row.isUp).length} of ${rows.length}` : UNKNOWN,
        brokers.data && (brokers.data.controller === null
          ? "no controller" : `controller: broker ${brokers.data.controller}`)],
      ["Topics", count(topics.data && busiest.length),
        topics.data && plural(sum(busiest.map((row) => row.partitions)) ?? 0, "partition")],
      ["Records in", perSecond(records?.values.at(-1)), records && bytesPerSecond(bytesIn?.values.at(-1))],
      ["Worst lag", count(worst?.lag), worst?.lag
        ? `${duration(worst.lag_ms)} behind: ${worst.name}` : groups.data && plural(lagging.length, "group")],
      ["Stored", bytes(sum(rows.map((row) => row.stats?.log_bytes ?? null))), "all replicas"],
    ]} />
    ${records && bytesIn && bytesOut && html`<div class="columns">
      <${Card} title="Records per second">
        <${Chart} label="Records per second" times=${records.times} format=${perSecond}
          series=${[{ label: "Produced", values: records.values }]} />
      <//>
      <${Card} title="Bytes per second">
        <${Chart} label="Bytes per second" times=${bytesIn.times} format=${bytesPerSecond} isBytes
          series=${[{ label: "Produced", values: bytesIn.values }, { label: "Consumed", values: bytesOut.values }]} />
      <//>
    </div>`}
    <div class="columns">
      <${Card} title="Busiest topics" actions=${html`<a href=${link("topics")}>All topics</a>`}>
        <${PollState} of=${topics} />
        ${topics.data && html`<${Table} columns=${pickColumns(TOPIC_COLUMNS, ["Topic", "Size", "Records in"])}
          rows=${busiest.slice(0, LISTED)} keyOf=${(/** @type {TopicStats} */ row) => row.name}
            empty=${html`<${NoTopics} />`} />`}
      <//>
      <${Card} title="Worst lag" actions=${html`<a href=${link("groups")}>All groups</a>`}>
        <${PollState} of=${groups} />
        ${groups.data && html`<${Table} columns=${pickColumns(GROUP_COLUMNS, ["Group", "Lag", "Behind", "Trend"])}
          rows=${lagging.slice(0, LISTED)} keyOf=${(/** @type {GroupStats} */ row) => row.name}
          empty=${html`<${Empty} title="No consumer groups yet">Groups appear here once they commit an offset.<//>`} />`}
      <//>
    </div>
    ${brokers.data && html`<${Card} title="Brokers and disks" actions=${html`<a href=${link("brokers")}>Details</a>`}>
      <${Table} columns=${BROKER_COLUMNS.filter(({ name }) => name !== "")}
        rows=${rows} keyOf=${(/** @type {Broker} */ row) => row.id} pageRows=${10} />
    <//>`}`;
}
