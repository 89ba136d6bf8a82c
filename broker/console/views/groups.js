// SPDX-License-Identifier: Apache-2.0
// The list of consumer groups.
import { useMemo } from "preact/hooks";
import { ApiError, query } from "../lib/api.js";
import { count, duration } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { recordTrend } from "../lib/trends.js";
import { Sparkline } from "../ui/chart.js";
import { Filter, useFiltered } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Command, Empty, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

const TOPICS_NAMED = 3;

const NO_COORDINATOR = new ApiError(503, "the groups are unknown",
  "their coordinator does not answer, or runs an older release");

/**
 * @param {string} [name] only this group, with its offsets
 * @returns {import("../lib/poll.js").Polled<GroupsStats>}
 */
export function useGroups(name) {
  const stats = usePoll(`stats/groups${query({ group: name })}`);
  return stats.data?.groups === null ? { error: NO_COORDINATOR } : stats;
}

/** @param {GroupsStats | undefined} data */
export function groupRows(data) {
  return data?.groups?.map((group) => {
    // Without a commit or an assignment, nobody knows how far its consumers are.
    const { lag, lag_ms } = group.topics.length > 0 ? group : { lag: null, lag_ms: null };
    return { ...group, lag, lag_ms, trend: recordTrend(`lag ${group.name}`, data.time_ms, lag) };
  }) ?? [];
}

/** @param {{state: string}} props */
export function GroupState({ state }) {
  return html`<${Badge} tone=${state === "stable" ? "good" : state === "empty" ? undefined : "warn"}>${state}<//>`;
}

/** @type {Column<ReturnType<typeof groupRows>[number]>[]} */
export const GROUP_COLUMNS = [
  { name: "Group", kind: "name", value: (row) => row.name,
    cell: (row) => html`<a href=${link("groups", row.name)}>${row.name}</a>` },
  { name: "State", kind: "minor", value: (row) => row.state, cell: (row) => html`<${GroupState} state=${row.state} />` },
  { name: "Members", kind: "number minor", value: (row) => row.members },
  { name: "Topics", kind: "minor wrap", cell: ({ topics }) =>
    (topics.slice(0, TOPICS_NAMED).join(", ") || "no commits") + (topics.length > TOPICS_NAMED
      ? ` and ${count(topics.length - TOPICS_NAMED)} more` : "") },
  { name: "Lag", kind: "number", value: (row) => row.lag, cell: (row) => count(row.lag) },
  { name: "Behind", kind: "number", value: (row) => row.lag_ms, cell: (row) => duration(row.lag_ms) },
  { name: "Trend", kind: "number minor", cell: (row) => html`<${Sparkline} trend=${row.trend} />` },
];

/** @param {{rows: GroupStats[], empty: Content}} props */
function GroupTable({ rows, empty }) {
  return html`<${Card}>
    <${Table} isMain columns=${GROUP_COLUMNS} rows=${rows} sort="-Lag"
      keyOf=${(/** @type {GroupStats} */ row) => row.name} empty=${empty} />
  <//>`;
}

/** @param {{title: string, topic: string}} props */
function NoGroups({ title, topic }) {
  return html`<${Empty} title=${title}>
    A group appears once a consumer joins it or commits an offset:
    <${Command} text=${command("consume", [topic], [["-g", "my-group"]])} />
  <//>`;
}

export function GroupsPage() {
  const stats = useGroups();
  const all = useMemo(() => groupRows(stats.data), [stats.data]);
  const rows = useFiltered(all, (row) => `${row.name} ${row.topics.join(" ")}`);

  return html`<${PageHead} title="Groups" badge=${stats.data && html`<${Badge}>${count(all.length)}<//>`}>
      <${Filter} label="Filter groups" />
    <//>
    <${PollState} of=${stats} />
    ${stats.data && html`<${GroupTable} rows=${rows} empty=${all.length > 0
      ? html`<${Empty} title="No group matches the filter" />`
        : html`<${NoGroups} title="No consumer groups yet" topic="TOPIC" />`} />`}`;
}

/** @param {{topic: TopicStats}} props */
export function TopicGroups({ topic }) {
  const stats = useGroups();
  const rows = groupRows(stats.data).filter((row) => row.topics.includes(topic.name));

  return html`<${PollState} of=${stats} />
    ${stats.data && html`<${GroupTable} rows=${rows}
      empty=${html`<${NoGroups} title="No group reads this topic" topic=${topic.name} />`} />`}
    ${rows.some((row) => row.topics.length > 1) && html`<p class="muted">A group's lag is that of all its topics.</p>`}`;
}
