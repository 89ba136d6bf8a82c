// SPDX-License-Identifier: Apache-2.0
// The list of topics, and creating one.
import { useMemo } from "preact/hooks";
import { send } from "../lib/api.js";
import { bytes, bytesPerSecond, count, perSecond } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command, quote } from "../lib/shell.js";
import { trafficRates } from "../lib/trends.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, Filter, useFiltered, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Command, Empty, PageHead, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { UnitWarning } from "./settings.js";

/**
 * The topics with their rates. Counters are sums over the brokers that answered, so two
 * responses are comparable only if those are the same.
 * @param {import("../lib/poll.js").Polled<TopicsStats>} polled
 */
export function topicRows({ data, previous }) {
  const isComparable = String(previous?.unreachable) === String(data?.unreachable);
  const before = new Map(isComparable ? previous?.topics.map((topic) => [topic.name, topic]) : []);
  const ms = (data?.time_ms ?? 0) - (previous?.time_ms ?? 0);
  return data?.topics.map((topic) => ({ ...topic, rates: trafficRates(before.get(topic.name), topic, ms) })) ?? [];
}

/** @param {{topic: TopicStats}} props */
export function TopicState({ topic }) {
  if (topic.offline > 0) return html`<${Badge} tone="bad">${count(topic.offline)} offline<//>`;
  return topic.under_replicated > 0 && html`<${Badge} tone="warn">${count(topic.under_replicated)} under-replicated<//>`;
}

/** @type {Column<ReturnType<typeof topicRows>[number]>[]} */
export const TOPIC_COLUMNS = [
  { name: "Topic", kind: "name", value: (row) => row.name,
    cell: (row) => html`<a href=${link("topics", row.name)}>${row.name}</a> <${TopicState} topic=${row} />` },
  { name: "Partitions", kind: "number minor", value: (row) => row.partitions },
  { name: "Replicas", kind: "number minor", value: (row) => row.replication },
  { name: "Records", kind: "number minor", value: (row) => row.records },
  { name: "Size", kind: "number", value: (row) => row.size_bytes, cell: (row) => bytes(row.size_bytes) },
  { name: "Records in", kind: "number", value: (row) => row.rates.records, cell: (row) => perSecond(row.rates.records) },
  { name: "Bytes in", kind: "number minor", value: (row) => row.rates.bytesIn,
    cell: (row) => bytesPerSecond(row.rates.bytesIn) },
  { name: "Bytes out", kind: "number minor", value: (row) => row.rates.bytesOut,
    cell: (row) => bytesPerSecond(row.rates.bytesOut) },
];

/** @param {{topic: string}} props */
export function PublishExample({ topic }) {
  const url = new URL(`v1/topics/${topic}/records?key=kitchen`, document.baseURI).href;
  return html`<${Command} text=${`curl ${quote(url)} --json '{"celsius": 21.5}'`} />`;
}

export function NoTopics() {
  return html`<${Empty} title="No topics yet">
    Create one, or publish a first record:<${PublishExample} topic="readings" />
    With ACLs, you see only the topics that you may describe.
  <//>`;
}

function CreateTopicDialog() {
  const [form, bind] = useForm({ name: "", partitions: "", replication: "", retention: "", cleanup: "" });
  const config = [["retention.ms", form.retention], ["cleanup.policy", form.cleanup]].filter(([, value]) => value);

  async function run() {
    await send("POST", "topics", {
      name: form.name,
      partitions: form.partitions ? Number(form.partitions) : undefined,
      replication_factor: form.replication ? Number(form.replication) : undefined,
      config: Object.fromEntries(config),
    });
    location.hash = link("topics", form.name);
    return `Created topic ${form.name}`;
  }

  return html`<${Dialog} title="Create a topic" submit="Create" run=${run}
    command=${command("topic create", [form.name || "NAME"], [["-p", form.partitions], ["-r", form.replication],
      ...config.map((setting) => /** @type {[string, string]} */ (["-c", setting.join("=")]))])}>
    <${Field} label="Name" required maxlength="249" pattern="[a-zA-Z0-9._\\-]+"
      help="Letters, digits, dots, underscores and hyphens." ...${bind("name")} />
    <div class="fields">
      <${Field} label="Partitions" type="number" min="1" placeholder="default" ...${bind("partitions")} />
      <${Field} label="Replicas" type="number" min="1" placeholder="default" ...${bind("replication")} />
    </div>
    <div class="fields">
      <${Field} label="Retention" placeholder="default" help="As in 12h or 30d; -1 keeps records forever."
        ...${bind("retention")} />
      <${Field} label="Cleanup" ...${bind("cleanup")} options=${[["", "default"], ["delete", "Delete old records"],
        ["compact", "Keep each key's latest"], ["compact,delete", "Both"]]} />
    </div>
    <${UnitWarning} type="duration" value=${form.retention} />
  <//>`;
}

export function TopicsPage() {
  const stats = usePoll("stats/topics");
  const all = useMemo(() => topicRows(stats), [stats]);
  const rows = useFiltered(all, (row) => row.name);

  return html`<${PageHead} title="Topics" badge=${stats.data && html`<${Badge}>${count(all.length)}<//>`}>
      <${Filter} label="Filter topics" />
      <${Action} label="Create topic" kind="primary" dialog=${() => html`<${CreateTopicDialog} />`} />
    <//>
    <${PollState} of=${stats} />
    ${stats.data && html`<${Card}>
      <${Table} isMain columns=${TOPIC_COLUMNS} rows=${rows} sort="Topic"
        keyOf=${(/** @type {TopicStats} */ row) => row.name}
        empty=${all.length > 0 ? html`<${Empty} title="No topic matches the filter" />` : html`<${NoTopics} />`} />
    <//>`}`;
}
