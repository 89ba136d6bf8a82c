// SPDX-License-Identifier: Apache-2.0
// A topic's settings, and where each value comes from.
import { path, send } from "../lib/api.js";
import { sentence } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, Filter, useFiltered, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Empty, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

/** @type {Record<string, string>} */
const UNITS = { duration: "Units: ms, s, m, h, d.", bytes: "Units: KiB, MiB, GiB." };

/** @param {{type: string, value: string}} props */
export function UnitWarning({ type, value }) {
  return type in UNITS && /^[1-9]\d{0,3}$/.test(value.trim())
    && html`<div class="notice warn">Without a unit, this
      is ${value} ${type === "bytes" ? "bytes" : "milliseconds"}.</div>`;
}

/** @param {{setting: Setting}} props */
function DeletionWarning({ setting }) {
  return /^(retention\.|cleanup\.policy)/.test(setting.name)
    && html`<div class="notice warn">This setting decides which records are deleted. A change applies to those already
      stored, too.</div>`;
}

/** @param {{topic: string, setting: Setting}} props */
function EditDialog({ topic, setting }) {
  const [form, bind] = useForm({ value: setting.value });
  const options = setting.range.includes("|") ? setting.range.split("|") : undefined;
  const help = [setting.range && `Allowed: ${setting.range}.`, UNITS[setting.type]];

  async function run() {
    await send("PATCH", path`topics/${topic}`, { config: { [setting.name]: form.value } });
    return `Changed ${setting.name} of ${topic}`;
  }

  return html`<${Dialog} title="Change ${setting.name}" submit="Save" run=${run}
    command=${command("topic set", [topic, `${setting.name}=${form.value}`])}>
    <p>${sentence(setting.description)}</p>
    <${Field} label="Value" options=${options} help=${!options && help.filter(Boolean).join(" ")} ...${bind("value")} />
    <${UnitWarning} type=${setting.type} value=${form.value} />
    <${DeletionWarning} setting=${setting} />
  <//>`;
}

/** @param {{topic: string, setting: Setting}} props */
function UnsetDialog({ topic, setting }) {
  async function run() {
    await send("PATCH", path`topics/${topic}`, { config: { [setting.name]: null } });
    return `Reset ${setting.name} of ${topic}`;
  }

  return html`<${Dialog} title="Reset ${setting.name}" submit="Reset" run=${run}
    command=${command("topic unset", [topic, setting.name])}>
    <p>The value changes from <code>${setting.value}</code> to the default, <code>${setting.default}</code>.</p>
    <${DeletionWarning} setting=${setting} />
  <//>`;
}

/** @param {{topic: TopicStats}} props */
export function Settings({ topic }) {
  /** @type {import("../lib/poll.js").Polled<{settings: Setting[]}>} */
  const polled = usePoll(path`topics/${topic.name}/settings`, 5000);
  const rows = useFiltered(polled.data?.settings ?? [], (row) => `${row.name} ${row.description}`);
  /** @type {Column<Setting>[]} */
  const columns = [
    { name: "Setting", kind: "name", cell: (row) => html`<strong>${row.name.split(/(?<=\.)/).map((part) =>
      html`${part}<wbr />`)}</strong><small class="minor">${sentence(row.description)}</small>` },
    { name: "Value", cell: (row) => row.value && html`<code>${row.value}</code>` },
    { name: "Origin", kind: "minor",
      cell: (row) => html`<${Badge} tone=${row.origin === "topic" ? "good" : undefined}>${row.origin}<//>` },
    { name: "", kind: "number", cell: (row) => html`
      ${row.origin === "topic" && html`<${Action} label="Reset" needs="alter-configs" name=${row.name} kind="quiet"
        dialog=${() => html`<${UnsetDialog} topic=${topic.name} setting=${row} />`} />`}
      <${Action} label="Edit" needs="alter-configs" name=${row.name} kind="quiet"
        dialog=${() => html`<${EditDialog} topic=${topic.name} setting=${row} />`} />` },
  ];

  return html`<${Card} title="Settings" actions=${html`<${Filter} label="Filter settings" />`}>
    <${PollState} of=${polled} />
    ${polled.data && html`<${Table} columns=${columns} keyOf=${(/** @type {Setting} */ row) => row.name}
      rows=${[...rows].sort((a, b) => Number(b.origin === "topic") - Number(a.origin === "topic"))}
      empty=${html`<${Empty} title="No setting matches the filter" />`} />`}
  <//>`;
}
