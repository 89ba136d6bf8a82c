// SPDX-License-Identifier: Apache-2.0
// The settings of a topic or a broker, and where each value comes from.
import { path, send } from "../lib/api.js";
import { sentence } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Checkbox, Field, Filter, useFiltered, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Empty, PageHead, PollState } from "../ui/parts.js";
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

/**
 * @typedef {object} Owner
 * @property {string} name
 * @property {string} route of its settings
 * @property {string[]} origins those of the values that can be reset
 * @property {string} needs as of an Action
 * @property {boolean} [isBroker]
 * @property {(setting: string, value: string | null, isForAll: boolean) => Promise<unknown>} change
 * @property {(verb: string, operand: string, isForAll: boolean) => string} command
 */

/** @param {{owner: Owner, setting: Setting}} props */
function EditDialog({ owner, setting }) {
  const [form, bind] = useForm({ value: setting.value, all: setting.origin === "cluster" ? "1" : "" });
  const options = setting.range.includes("|") ? setting.range.split("|") : undefined;
  const help = [setting.range && `Allowed: ${setting.range}.`, UNITS[setting.type]];
  const isForAll = Boolean(owner.isBroker && form.all);

  async function run() {
    await owner.change(setting.name, form.value, isForAll);
    return `Changed ${setting.name} of ${isForAll ? "all brokers" : owner.name}`;
  }

  return html`<${Dialog} title="Change ${setting.name}" submit="Save" run=${run}
    command=${owner.command("set", `${setting.name}=${form.value}`, isForAll)}>
    <p>${sentence(setting.description)}</p>
    <${Field} label="Value" options=${options} help=${!options && help.filter(Boolean).join(" ")} ...${bind("value")} />
    ${owner.isBroker && html`<${Checkbox} label="On all brokers, also those that join later" ...${bind("all")} />`}
    <${UnitWarning} type=${setting.type} value=${form.value} />
    <${DeletionWarning} setting=${setting} />
  <//>`;
}

/** @param {{owner: Owner, setting: Setting}} props */
function UnsetDialog({ owner, setting }) {
  const isForAll = setting.origin === "cluster";

  async function run() {
    await owner.change(setting.name, null, isForAll);
    return `Reset ${setting.name} of ${isForAll ? "all brokers" : owner.name}`;
  }

  return html`<${Dialog} title="Reset ${setting.name}" submit="Reset" run=${run}
    command=${owner.command("unset", setting.name, isForAll)}>
    ${owner.isBroker
      ? html`<p>This undoes the change to <code>${setting.value}</code> on ${isForAll ? "all brokers" : owner.name}.</p>`
      : html`<p>The value changes from <code>${setting.value}</code> to the default, <code>${setting.default}</code>.</p>`}
    <${DeletionWarning} setting=${setting} />
  <//>`;
}

/** @param {{owner: Owner}} props */
function SettingsTable({ owner }) {
  /** @type {import("../lib/poll.js").Polled<{settings: Setting[]}>} */
  const polled = usePoll(owner.route, 5000);
  const rows = useFiltered(polled.data?.settings ?? [], (row) => `${row.name} ${row.description}`);
  const isOwn = (/** @type {Setting} */ row) => owner.origins.includes(row.origin);
  const rank = (/** @type {Setting} */ row) => isOwn(row) ? 0 : owner.isBroker && row.origin !== "default" ? 1 : 2;
  /** @type {Column<Setting>[]} */
  const columns = [
    { name: "Setting", kind: "name", cell: (row) => html`<strong>${row.name.split(/(?<=\.)/).map((part) =>
      html`${part}<wbr />`)}</strong><small class="minor">${sentence(row.description)}</small>` },
    { name: "Value", kind: owner.isBroker ? "wrap" : undefined, cell: (row) => row.value && html`<code>${row.value}</code>` },
    { name: "Origin", kind: "minor", cell: (row) => html`<${Badge} tone=${isOwn(row) ? "good" : undefined}>${row.origin}<//>` },
    { name: "", kind: "number", cell: (row) => html`
      ${isOwn(row) && html`<${Action} label="Reset" needs=${owner.needs} name=${row.name} kind="quiet"
        dialog=${() => html`<${UnsetDialog} owner=${owner} setting=${row} />`} />`}
      ${(row.dynamic || !owner.isBroker) && html`<${Action} label="Edit" needs=${owner.needs} name=${row.name} kind="quiet"
        dialog=${() => html`<${EditDialog} owner=${owner} setting=${row} />`} />`}` },
  ];

  return html`<${Card} title="Settings" actions=${html`<${Filter} label="Filter settings" />`}>
    <${PollState} of=${polled} />
    ${polled.data && html`<${Table} columns=${columns} keyOf=${(/** @type {Setting} */ row) => row.name}
      rows=${[...rows].sort((a, b) => rank(a) - rank(b))}
      empty=${html`<${Empty} title="No setting matches the filter" />`} />`}
  <//>`;
}

/** @param {{topic: TopicStats}} props */
export function Settings({ topic: { name } }) {
  /** @type {Owner} */
  const owner = {
    name, route: path`topics/${name}/settings`, origins: ["topic"], needs: "alter-configs",
    change: (setting, value) => send("PATCH", path`topics/${name}`, { config: { [setting]: value } }),
    command: (verb, operand) => command(`topic ${verb}`, [name, operand]),
  };
  return html`<${SettingsTable} owner=${owner} />`;
}

/** @param {{id: string, brokers: Broker[]}} props */
export function BrokerPage({ id, brokers }) {
  const broker = brokers.find((each) => String(each.id) === id);
  const address = broker ? `${broker.host.includes(":") ? `[${broker.host}]` : broker.host}:${broker.port}` : "";
  const route = path`brokers/${id}/settings`;
  /** @type {Owner} */
  const owner = {
    name: `broker ${id}`, route, origins: ["dynamic", "cluster"], needs: "administrator", isBroker: true,
    change: (setting, value, all) => send("PATCH", route, { config: { [setting]: value }, all }),
    command: (verb, operand, all) => command(`config ${verb}`, [operand], [["--all", all], ["-b", !all && address]]),
  };
  return html`<${PageHead} title="Broker ${id}" parent=${["Brokers", link("brokers")]} /><${SettingsTable} owner=${owner} />`;
}
