// SPDX-License-Identifier: Apache-2.0
// One topic: its figures, its tabs, and deleting it.
import { path, query, send } from "../lib/api.js";
import { bytes, bytesPerSecond, count, perSecond } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Figures, PageHead, PollState, Tabs } from "../ui/parts.js";
import { FieldChart } from "./field_chart.js";
import { TopicGroups } from "./groups.js";
import { Partitions } from "./partitions.js";
import { PublishDialog } from "./publish.js";
import { Records } from "./records.js";
import { Settings } from "./settings.js";
import { topicRows, TopicState } from "./topics.js";
import { OpenTransactions } from "./transactions.js";
import { TrimDialog } from "./trim.js";

const TABS = [
  { name: "records", label: "Records", view: Records },
  { name: "chart", label: "Chart", view: FieldChart },
  { name: "partitions", label: "Partitions", view: Partitions },
  { name: "groups", label: "Groups", view: TopicGroups },
  { name: "settings", label: "Settings", view: Settings },
];

/** @param {{topic: TopicStats}} props */
function DeleteTopicDialog({ topic }) {
  const [form, bind] = useForm({ name: "" });

  async function run() {
    await send("DELETE", path`topics/${topic.name}`);
    location.hash = link("topics");
    return `Deleted topic ${topic.name}`;
  }

  return html`<${Dialog} title="Delete ${topic.name}" submit="Delete" isDangerous isDisabled=${form.name !== topic.name}
    run=${run}
    command=${command("topic delete", [topic.name])}>
    <p>This deletes the topic and all of its records (${bytes(topic.size_bytes)}). It cannot be undone.</p>
    <${Field} label="Type the topic's name to confirm" ...${bind("name")} />
  <//>`;
}

/** @param {{name: string, tab?: string}} props */
export function TopicPage({ name, tab }) {
  const stats = usePoll(`stats/topics${query({ topic: name })}`);
  const [topic] = topicRows(stats);
  const current = TABS.find((each) => each.name === tab) ?? TABS[0];

  return html`<${PageHead} title=${name} parent=${["Topics", link("topics")]}
    badge=${topic && html`<${TopicState} topic=${topic} />`}>
      ${topic && html`
        <${Action} label="Delete" needs="delete" dialog=${() => html`<${DeleteTopicDialog} topic=${topic} />`} />
        <${Action} label="Trim" needs="delete" dialog=${() => html`<${TrimDialog} topic=${topic} />`} />
        <${Action} label="Publish a record" kind="primary" needs="write"
          dialog=${() => html`<${PublishDialog} topic=${topic} />`} />`}
    <//>
    <${PollState} of=${stats} />
    ${topic && html`<${Figures} isCompact figures=${[
      ["Records", count(topic.records)],
      ["Size", bytes(topic.size_bytes)],
      ["Partitions", count(topic.partitions)],
      ["Replicas", topic.replication],
      ["Records in", perSecond(topic.rates.records)],
      ["Bytes out", bytesPerSecond(topic.rates.bytesOut)],
    ]} />
    <${OpenTransactions} topic=${name} />
    <${Tabs} tabs=${TABS.map((each) => [each.label, link("topics", name, each.name)])}
      current=${link("topics", name, current.name)} />
    <${current.view} topic=${topic} />`}`;
}
