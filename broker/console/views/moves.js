// SPDX-License-Identifier: Apache-2.0
// Partitions that move between brokers: their progress, a balance plan, elections.
import { useEffect, useState } from "preact/hooks";
import { ApiError, get, send, toApiError } from "../lib/api.js";
import { bytes, plural, UNKNOWN } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Card, Empty, Meter, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

const MOVES_PER_REQUEST = 500;

/** @param {{topic: string, partition: number}} move */
function moveName({ topic, partition }) {
  return `${topic}/${partition}`;
}

/** @param {PartitionChanges} changes */
function throwRefusals({ changed, refused }) {
  if (refused.length === 0) return;
  throw new ApiError(409, `${moveName(refused[0])}: ${refused[0].message}`,
    changed + refused.length > 1 ? `${plural(refused.length, "partition")} refused, ${changed} changed` : "");
}

/**
 * Throws if any move is refused.
 * @param {object[]} moves
 * @param {string} rate in MiB/s
 */
export async function sendMoves(moves, rate = "0") {
  /** @type {PartitionChanges} */
  const total = { changed: 0, refused: [] };

  for (let at = 0; at < moves.length; at += MOVES_PER_REQUEST) {
    /** @type {PartitionChanges} */
    const answer = await send("POST", "moves",
      { moves: moves.slice(at, at + MOVES_PER_REQUEST), rate: Number(rate) * 2 ** 20 });
    total.changed += answer.changed;
    total.refused.push(...answer.refused);
  }
  throwRefusals(total);
}

/** @param {import("../ui/form.js").Binding} props */
export function RateField(props) {
  return html`<${Field} label="Throttle" type="number" min="0" required help="MiB per second and broker; 0 is no limit."
    ...${props} />`;
}

/** @type {Column<PlannedMove>[]} */
const PLAN_COLUMNS = [
  { name: "Partition", kind: "name", cell: moveName },
  { name: "Brokers now", cell: (row) => row.from.join(", ") },
  { name: "After", cell: (row) => row.to.join(", ") },
];

export function BalanceDialog() {
  const [form, bind] = useForm({ rate: "50" });
  const [plan, setPlan] = useState(/** @type {import("../lib/poll.js").Polled<{moves: PlannedMove[]}>} */ ({}));
  const moves = plan.data?.moves ?? [];
  const copies = moves.reduce((total, { from, to }) => total + to.filter((id) => !from.includes(id)).length, 0);

  useEffect(() => {
    get("balance").then((data) => setPlan({ data }), (thrown) => setPlan({ error: toApiError(thrown) }));
  }, []);

  async function run() {
    await sendMoves(moves, form.rate);
    return `Moving ${plural(moves.length, "partition")}`;
  }

  return html`<${Dialog} title="Balance the cluster" submit="Start moves" isDisabled=${moves.length === 0} run=${run}
    command=${command("cluster balance", [], [["--rate", `${Number(form.rate)}MiB`]])}>
    <${PollState} of=${plan} />
    ${plan.data && (moves.length === 0 ? html`<${Empty} title="The cluster is balanced">Nothing has to move.<//>` : html`
      <p>The plan changes ${plural(moves.length, "partition")} and copies ${plural(copies, "replica")}.</p>
      <${Card}><${Table} columns=${PLAN_COLUMNS} rows=${moves} keyOf=${moveName} pageRows=${6} /><//>
      <${RateField} ...${bind("rate")} />`)}
  <//>`;
}

export function ElectDialog() {
  async function run() {
    /** @type {PartitionChanges} */
    const changes = await send("POST", "elections");
    throwRefusals(changes);
    return `${plural(changes.changed, "partition")} got a new leader`;
  }

  return html`<${Dialog} title="Elect preferred leaders" submit="Elect" run=${run} command=${command("partition elect")}>
    <p>Each partition's first replica becomes its leader, if it is in sync. No records are copied.</p>
  <//>`;
}

/** @param {{moves: Move[]}} props */
function CancelDialog({ moves }) {
  const isOne = moves.length === 1;

  async function run() {
    await sendMoves(moves.map(({ topic, partition }) => ({ topic, partition, cancel: true })));
    return `Cancelled ${plural(moves.length, "move")}`;
  }

  return html`<${Dialog} title=${isOne ? `Cancel the move of ${moveName(moves[0])}` : "Cancel all moves"} run=${run}
    submit=${isOne ? "Cancel move" : "Cancel moves"}
      command=${command("partition cancel", isOne ? [moveName(moves[0])] : [], [["--all", !isOne]])}>
    <p>The replicas stay where they were, and the partial copies are deleted.</p>
  <//>`;
}

/** @type {Column<Move>[]} */
const MOVE_COLUMNS = [
  { name: "Partition", kind: "name", value: moveName,
    cell: (row) => html`<a href=${link("topics", row.topic, "partitions")}>${moveName(row)}</a>` },
  { name: "Adding", kind: "minor", cell: (row) => row.adding.join(", ") || UNKNOWN },
  { name: "Removing", kind: "minor", cell: (row) => row.removing.join(", ") || UNKNOWN },
  { name: "Progress", value: (row) => row.bytes_left, cell: (row) => row.bytes_left === null ? UNKNOWN
    : html`<${Meter} share=${row.size_bytes ? 1 - row.bytes_left / row.size_bytes : 1}
      label="${bytes(row.bytes_left)} left" />` },
  { name: "", kind: "number",
    cell: (row) => html`<${Action} label="Cancel" name=${moveName(row)} kind="quiet" needs="administrator"
    dialog=${() => html`<${CancelDialog} moves=${[row]} />`} />` },
];

export function Moves() {
  /** @type {import("../lib/poll.js").Polled<{moves: Move[]}>} */
  const polled = usePoll("moves");
  const moves = polled.data?.moves ?? [];

  return html`<${Card} title="Moves" actions=${moves.length > 1
      && html`<${Action} label="Cancel all" needs="administrator"
        dialog=${() => html`<${CancelDialog} moves=${moves} />`} />`}>
    <${PollState} of=${polled} />
    <${Table} columns=${MOVE_COLUMNS} rows=${moves} keyOf=${moveName} pageRows=${20}
      empty=${polled.data && html`<${Empty} title="No partition is being moved" />`} />
  <//>`;
}
