// SPDX-License-Identifier: Apache-2.0
// Deleting a topic's oldest records, after a plan that says how many.
import { ApiError, path, query, send } from "../lib/api.js";
import { count, inputTime, plural } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { command } from "../lib/shell.js";
import { Dialog } from "../ui/dialog.js";
import { Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Card, Empty, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

const PLAN_MS = 3_600_000; // the plan does not grow while it is being read
const WEEK_MS = 7 * 86_400_000;
const PARTITIONS_PER_REQUEST = 10_000;

/** @typedef {{partition: number, start: number, end: number, before: number}} TrimRow */

/** @type {Column<TrimRow>[]} */
const COLUMNS = [
  { name: "Partition", cell: (row) => row.partition },
  { name: "Starts at", kind: "number", cell: (row) => count(row.start) },
  { name: "Afterwards", kind: "number", cell: (row) => count(row.before) },
  { name: "Deleted", kind: "number", cell: (row) => count(row.before - row.start) },
  { name: "Kept", kind: "number", cell: (row) => count(row.end - row.before) },
];

/**
 * Sends the offsets of the plan, so that records which have arrived since are kept.
 * @param {Topic} topic
 * @param {TrimRow[]} rows
 */
async function applyTrim(topic, rows) {
  for (let at = 0; at < rows.length; at += PARTITIONS_PER_REQUEST) {
    const partitions = rows.slice(at, at + PARTITIONS_PER_REQUEST).map(({ partition, before }) => ({ partition, before }));
    /** @type {{partitions: {partition: number, error: string | null}[]}} */
    const result = await send("POST", path`topics/${topic.name}/trim`, { topic_id: topic.topic_id, partitions });
    const failed = result.partitions.find((row) => row.error);
    if (failed) throw new ApiError(409, `partition ${failed.partition} was not trimmed, but others may be: ${failed.error}`);
  }
}

/** @param {{topic: TopicStats}} props */
export function TrimDialog({ topic }) {
  const [form, bind] = useForm({ by: "time", time: inputTime(Date.now() - WEEK_MS), offset: "0", partition: "" });
  const time = new Date(form.time);
  const timestamp = form.by === "time" ? Math.max(time.getTime() || 0, 0) : undefined;
  /** @type {import("../lib/poll.js").Polled<Topic>} */
  const polled = usePoll(path`topics/${topic.name}` + query({ timestamp_ms: timestamp }), PLAN_MS);
  const chosen = polled.data?.partitions.filter((row) => form.partition === "" || row.partition === Number(form.partition)) ?? [];
  const known = chosen.filter((row) => row.end_offset !== null).map((row) => {
    const [start, end] = [row.start_offset ?? 0, row.end_offset ?? 0];
    const wanted = form.by === "time" ? row.offset_at_time ?? start : form.by === "offset" ? Number(form.offset) || 0 : end;
    return { partition: row.partition, start, end, before: Math.min(Math.max(Math.floor(wanted), start), end) };
  });
  const rows = known.filter((row) => row.before > row.start);
  const deleted = rows.reduce((total, row) => total + row.before - row.start, 0);
  const held = known.reduce((total, row) => total + row.end - row.start, 0);
  const before = form.by === "time" ? `@${time.toJSON()?.replace(".000", "")}` : form.by === "offset" ? form.offset : "latest";

  async function run() {
    if (polled.data) await applyTrim(polled.data, rows);
    return `Deleted ${plural(deleted, "record")} of ${topic.name}`;
  }

  return html`<${Dialog} title="Trim ${topic.name}" submit="Delete ${plural(deleted, "record")}" isDangerous
    isDisabled=${deleted === 0} run=${run}
    command=${command("topic trim", [topic.name], [["--before", before], ["-p", form.partition]])}>
    <div class="fields">
      <${Field} label="Delete records" options=${[["time", "Before a time"], ["offset", "Before an offset"], ["all", "All"]]}
        ...${bind("by")} />
      ${form.by === "time" && html`<${Field} label="Time" type="datetime-local" step="1" required ...${bind("time")} />`}
      ${form.by === "offset" && html`<${Field} label="Offset" type="number" min="0" required ...${bind("offset")} />`}
      <${Field} label="Partition" type="number" min="0" max=${topic.partitions - 1} placeholder="all" ...${bind("partition")} />
    </div>
    <${PollState} of=${polled} />
    ${known.length < chosen.length && html`<div class="notice warn">Partitions without a leader are not trimmed.</div>`}
    ${polled.data && html`<${Card} title="Plan"
      actions=${html`<span class="muted">${count(deleted)} of ${plural(held, "record")}; this cannot be undone</span>`}>
      <${Table} columns=${COLUMNS} rows=${rows} keyOf=${(/** @type {TrimRow} */ row) => row.partition} pageRows=${6}
        empty=${html`<${Empty} title="No record would be deleted" />`} />
    <//>`}
  <//>`;
}
