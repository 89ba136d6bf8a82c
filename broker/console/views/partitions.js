// SPDX-License-Identifier: Apache-2.0
// A topic's partitions: where they are, adding some, moving one.
import { path, send } from "../lib/api.js";
import { bytes, plural } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, Filter, useFiltered, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { RateField, sendMoves } from "./moves.js";

/** @param {{topic: TopicStats}} props */
function GrowDialog({ topic }) {
  const [form, bind] = useForm({ total: String(topic.partitions + 1) });

  async function run() {
    await send("PATCH", path`topics/${topic.name}`, { partitions: Number(form.total) });
    return `${topic.name} has ${plural(Number(form.total), "partition")}`;
  }

  return html`<${Dialog} title="Add partitions" submit="Add" run=${run}
    command=${command("topic grow", [topic.name], [["-p", form.total]])}>
    <p>Records with a key may then go to a different partition than before. Partitions cannot be removed.</p>
    <${Field} label="New total" type="number" required min=${topic.partitions + 1} ...${bind("total")} />
  <//>`;
}

/** @param {{topic: string, row: Partition}} props */
function MoveDialog({ topic, row }) {
  const [form, bind] = useForm({ to: row.replicas.join(","), rate: "50" });
  const to = form.to.split(/[ ,]+/).filter(Boolean);
  const name = `${topic}/${row.partition}`;

  async function run() {
    await sendMoves([{ topic, partition: row.partition, from: row.replicas, to: to.map(Number) }], form.rate);
    return `Moving ${name}; the page Brokers shows the progress`;
  }

  return html`<${Dialog} title="Move ${name}" submit="Move" run=${run}
    command=${command("partition move", [name],
      [["--to", to.join(",")], ["--rate", Number(form.rate) > 0 && `${Number(form.rate)}MiB`]])}>
    <${Field} label="Brokers" required pattern="[0-9, ]+" help="Their ids, the preferred leader first." ...${bind("to")} />
    <${RateField} ...${bind("rate")} />
  <//>`;
}

/** @param {{topic: TopicStats}} props */
export function Partitions({ topic }) {
  /** @type {import("../lib/poll.js").Polled<Topic>} */
  const described = usePoll(path`topics/${topic.name}`);
  const sizes = new Map(topic.logs?.map((log) => [log.partition, log.size_bytes]));
  const rows = useFiltered(described.data?.partitions ?? [], (row) => String(row.partition));
  /** @type {Column<Partition>[]} */
  const columns = [
    { name: "Partition", value: (row) => row.partition,
      cell: (row) =>
        html`<a href="${link("topics", topic.name, "records")}?partition=${row.partition}">${row.partition}</a>` },
    { name: "Leader", value: (row) => row.leader, cell: (row) => row.leader ?? html`<${Badge} tone="bad">none<//>` },
    { name: "Replicas", kind: "wrap", cell: (row) => row.replicas.map((id) =>
      row.in_sync.includes(id) ? html`<${Badge}>${id}<//>` : html`<${Badge} tone="warn">${id} (out of sync)<//>`) },
    { name: "Start offset", kind: "number minor", value: (row) => row.start_offset },
    { name: "End offset", kind: "number minor", value: (row) => row.end_offset },
    { name: "Size", kind: "number minor", value: (row) => sizes.get(row.partition),
      cell: (row) => bytes(sizes.get(row.partition)) },
    { name: "", kind: "number", cell: (row) => html`<${Action} label="Move" name="partition ${row.partition}" kind="quiet"
      needs="administrator" dialog=${() => html`<${MoveDialog} topic=${topic.name} row=${row} />`} />` },
  ];

  return html`<${Card} title="Partitions"
    actions=${html`${topic.partitions > 50 && html`<${Filter} label="Find a partition" />`}<${Action}
      label="Add partitions" needs="alter"
      dialog=${() => html`<${GrowDialog} topic=${topic} />`} />`}>
    <${PollState} of=${described} />
    <${Table} isMain columns=${columns} rows=${rows} sort="Partition"
      keyOf=${(/** @type {Partition} */ row) => row.partition} />
  <//>`;
}
