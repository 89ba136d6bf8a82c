// SPDX-License-Identifier: Apache-2.0
// One consumer group: lag, members, resetting its offsets, deleting it.
import { useEffect, useState } from "preact/hooks";
import { ApiError, path, query, send, toApiError } from "../lib/api.js";
import { count, duration, inputTime, plural, timestamp } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Chart } from "../ui/chart.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Card, Empty, ErrorNotice, Figures, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { groupRows, GroupState, useGroups } from "./groups.js";

const PLAN_DELAY_MS = 200;
const PLAN_RETRY_MS = 1000;
const OFFSETS_PER_REQUEST = 2000; // under the API's 1 MiB with the longest topic names

/** @typedef {{of?: string, rows?: ResetRow[], error?: import("../lib/api.js").ApiError}} Plan `of`: its request */

/** @param {{topic: string, partition: number}} row */
function partitionName(row) {
  return `${row.topic}/${row.partition}`;
}

/** @param {ResetRow} row */
function describeShift({ before, offset }) {
  if (before === null) return "first commit";
  if (before === offset) return "unchanged";
  return offset > before ? `skips ${count(offset - before)}` : `reads ${count(before - offset)} again`;
}

/** @param {ResetRow[]} rows */
function summarizePlan(rows) {
  const shifts = rows.map(({ before, offset }) => offset - (before ?? offset));
  const total = (/** @type {number} */ sign) => shifts.reduce((sum, shift) => sum + Math.max(sign * shift, 0), 0);
  return `${plural(rows.length, "partition")}: ${plural(total(1), "record")} skipped, ${count(total(-1))} read again`;
}

/** @type {Column<ResetRow>[]} */
const PLAN_COLUMNS = [
  { name: "Partition", kind: "name", cell: partitionName },
  { name: "Now", kind: "number", cell: (row) => count(row.before) },
  { name: "After", kind: "number", cell: (row) => count(row.offset) },
  { name: "Effect", cell: describeShift },
];

/**
 * The plan itself is sent: the request that made it could move more by now. All of it is checked first.
 * @param {string} route
 * @param {ResetRow[]} rows
 */
async function applyPlan(route, rows) {
  const offsets = rows.map((row) => ({ ...row, before: undefined }));
  let applied = 0;

  try {
    for (const isDryRun of offsets.length > OFFSETS_PER_REQUEST ? [true, false] : [false]) {
      for (let at = 0; at < offsets.length; at += OFFSETS_PER_REQUEST) {
        await send("POST", route, { offsets: offsets.slice(at, at + OFFSETS_PER_REQUEST), dry_run: isDryRun });
        if (!isDryRun) applied += OFFSETS_PER_REQUEST;
      }
    }
  } catch (thrown) {
    const { status, message, hint, code } = toApiError(thrown);
    const done = applied > 0 ? `the first ${count(applied)} offsets were reset; then: ` : "";
    throw new ApiError(status, done + message, code === "UNKNOWN_TOPIC_OR_PARTITION"
      ? "the topic was deleted since the plan was made: open this dialog again" : hint, code);
  }
}

/** @param {{group: GroupStats}} props */
function ResetDialog({ group }) {
  const hourAgo = inputTime(Date.now() - 3_600_000);
  const [form, bind] = useForm({ to: "earliest", offset: "0", time: hourAgo, topic: "", partition: "" });
  const [plan, setPlan] = useState(/** @type {Plan} */ ({}));
  const [attempt, setAttempt] = useState(0);
  const time = new Date(form.time);
  const target = form.to === "time"
    ? { timestamp_ms: time.getTime() } : { offset: form.to === "offset" ? Number(form.offset) : form.to };
  const body = { ...target, topics: form.topic ? [form.topic] : undefined };
  const request = JSON.stringify(body);
  const { rows: planned, error } = plan.of === request ? plan : {};
  const partition = form.topic && form.partition;
  const rows = partition ? planned?.filter((row) => row.partition === Number(partition)) : planned;
  const route = path`groups/${group.name}/reset`;

  useEffect(() => {
    let isCurrent = true;
    if (form.to === "offset" && !/^\d+$/.test(form.offset)) {
      setPlan({ of: request, error: new ApiError(400, "the offset must be a whole number, 0 or more") });
      return undefined;
    }
    const timer = setTimeout(() => send("POST", route, { ...body, dry_run: true }).then(
      ({ offsets }) => isCurrent && setPlan({ of: request, rows: offsets }),
      (thrown) => isCurrent && setPlan({ of: request, error: toApiError(thrown) })), PLAN_DELAY_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [request, attempt]);

  // The group's consumers may be stopped while the dialog is open.
  useEffect(() => {
    if (!error?.isTemporary && error?.code !== "NON_EMPTY_GROUP") return undefined;
    const timer = setTimeout(() => setAttempt(attempt + 1), PLAN_RETRY_MS);
    return () => clearTimeout(timer);
  }, [error]);

  async function run() {
    await applyPlan(route, rows ?? []);
    return `Reset ${plural(rows?.length ?? 0, "offset")} of ${group.name}`;
  }

  const to = form.to === "time" ? `@${time.toJSON()?.replace(".000", "")}` : form.to === "offset" ? form.offset : form.to;
  return html`<${Dialog} title="Reset the offsets of ${group.name}" submit="Reset offsets" isDangerous
    isDisabled=${!rows?.length} run=${run}
    command=${command("group reset", [group.name],
      [["--to", to], ["-t", partition ? `${form.topic}:${partition}` : form.topic]])}>
    <div class="fields">
      <${Field} label="Topic" options=${[["", "All committed partitions"], ...group.topics]} ...${bind("topic")} />
      ${form.topic && html`<${Field} label="Partition" type="number" min="0" placeholder="all" ...${bind("partition")} />`}
      <${Field} label="To" options=${[["earliest", "Earliest"], ["latest", "Latest"], ["time", "A time"],
        ["offset", "An offset"]]} ...${bind("to")} />
      ${form.to === "time" && html`<${Field} label="Time" type="datetime-local" step="1" required ...${bind("time")} />`}
      ${form.to === "offset" && html`<${Field} label="Offset" type="number" min="0" required
        help="An offset outside a partition becomes its start or end." ...${bind("offset")} />`}
    </div>
    <${ErrorNotice} error=${error} />
    ${!error && html`<${Card} title="Plan"
      actions=${rows?.length ? html`<span class="muted">${summarizePlan(rows)}</span>` : null}>
      <${Table} columns=${PLAN_COLUMNS} rows=${rows ?? []} keyOf=${partitionName} pageRows=${6}
        empty=${html`<${Empty} title=${rows ? "There is no offset to reset" : "Planning…"} />`} />
    <//>`}
  <//>`;
}

/** @param {{name: string}} props */
function DeleteGroupDialog({ name }) {
  async function run() {
    await send("DELETE", path`groups/${name}`);
    location.hash = link("groups");
    return `Deleted group ${name}`;
  }

  return html`<${Dialog} title="Delete ${name}" submit="Delete" isDangerous run=${run}
    command=${command("group delete", [name])}>
    <p>This deletes the group's committed offsets. Its consumers then start as new ones would, and may skip or repeat
      records.</p>
  <//>`;
}

/** @param {{group: GroupStats}} props */
function DeleteOffsetsDialog({ group }) {
  const topics = [...new Set(group.offsets?.map((row) => row.topic))];
  const [form, bind] = useForm({ topic: topics[0] ?? "" });
  const amount = plural(group.offsets?.filter((row) => row.topic === form.topic).length ?? 0, "committed offset");

  async function run() {
    await send("DELETE", path`groups/${group.name}/offsets` + query({ topic: form.topic }));
    return `Deleted the offsets of ${group.name} in ${form.topic}`;
  }

  return html`<${Dialog} title="Delete offsets of ${group.name}" submit="Delete offsets" isDangerous isDisabled=${!form.topic}
    run=${run} command=${command("group delete", [group.name], [["-t", form.topic]])}>
    <${Field} label="Topic" options=${topics} ...${bind("topic")} />
    <p>This deletes ${amount}, and so the group's lag in the topic. No member may subscribe to it.</p>
  <//>`;
}

/** @type {Column<Member>[]} */
const MEMBER_COLUMNS = [
  { name: "Client", kind: "name", value: (row) => row.client_id },
  { name: "Host", kind: "minor", value: (row) => row.host },
  { name: "Protocol", kind: "minor", value: (row) => row.protocol },
  { name: "Member id", kind: "minor wrap", value: (row) => row.id },
  { name: "Partitions", kind: "wrap",
    cell: (row) => row.assigned.map(({ topic, partitions }) => html`<div>${topic}: ${partitions.join(", ")}</div>`) },
];

/** @param {{name: string}} props */
export function GroupPage({ name }) {
  const stats = useGroups(name);
  const [group] = groupRows(stats.data);
  /** @type {import("../lib/poll.js").Polled<GroupDescription>} */
  const described = usePoll(group ? path`groups/${name}` : null);
  const members = described.data?.members ?? [];
  const rebalance = described.data?.last_rebalance;
  const owners = new Map(members.flatMap((member) => member.assigned.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => [partitionName({ topic, partition }), member.client_id]))));
  const rows = [...group?.offsets ?? [], ...group?.uncommitted ?? []];
  /** @type {Column<GroupOffset>[]} */
  const columns = [
    { name: "Partition", kind: "name", value: partitionName, cell: (row) => html`<a title="The records that it reads next"
      href=${link("topics", row.topic, "records")
        + query({ from: "offset", at: row.offset ?? 0, partition: row.partition })}>${partitionName(row)}</a>` },
    { name: "Client", kind: "minor wrap", value: (row) => owners.get(partitionName(row)) },
    { name: "Committed", kind: "number minor", value: (row) => row.offset },
    { name: "End", kind: "number minor", value: (row) => row.end_offset },
    { name: "Lag", kind: "number", value: (row) => row.lag },
    { name: "Behind", kind: "number", value: (row) => row.lag_ms, cell: (row) => duration(row.lag_ms) },
  ];

  return html`<${PageHead} title=${name} parent=${["Groups", link("groups")]}
    badge=${group && html`<${GroupState} state=${group.state} />`}>
      ${group && html`
        <${Action} label="Delete" needs="delete" dialog=${() => html`<${DeleteGroupDialog} name=${name} />`} />
        <${Action} label="Delete offsets" needs="delete" dialog=${() => html`<${DeleteOffsetsDialog} group=${group} />`} />
        <${Action} label="Reset offsets" needs="read" dialog=${() => html`<${ResetDialog} group=${group} />`} />`}
    <//>
    <${PollState} of=${stats} />
    ${group && html`<${Figures} figures=${[
      ["Lag", count(group.lag), `records, in ${plural(rows.length, "partition")}`],
      ["Behind", duration(group.lag_ms), "age of the oldest behind a commit"],
      ["Members", count(group.members)],
      ["Topics", count(group.topics.length)],
    ]} />
    ${rebalance && html`<p class="muted">Last rebalance at ${timestamp(rebalance.timestamp_ms)}: ${rebalance.reason}</p>`}
    <${Card} title="Lag">
      <${Chart} label="Lag over time" times=${group.trend.times}
        series=${[{ label: "Records", values: group.trend.values }]} format=${count} />
    <//>
    <${Card} title="Offsets">
      <${Table} isMain columns=${columns} rows=${rows} sort="Partition"
        keyOf=${partitionName}
        empty=${html`<${Empty} title="The group has not committed an offset" />`} />
    <//>
    <${Card} title="Members">
      <${PollState} of=${described} />
      <${Table} columns=${MEMBER_COLUMNS} rows=${members} sort="Client" keyOf=${(/** @type {Member} */ row) => row.id}
        empty=${described.data && html`<${Empty} title="No consumer is connected" />`} />
    <//>`}`;
}
