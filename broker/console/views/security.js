// SPDX-License-Identifier: Apache-2.0
// Users, and the tabs for ACLs.
import { path, send } from "../lib/api.js";
import { usePoll } from "../lib/poll.js";
import { link } from "../lib/route.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Field, Filter, useFiltered, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Card, Empty, PageHead, PollState, Tabs } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { AccessCheck, Acls } from "./acls.js";

/** @param {{user?: string}} props without one, a user is created */
function PasswordDialog({ user }) {
  const [form, bind] = useForm({ name: user ?? "", password: "", again: "" });
  const differs = form.password !== form.again;

  async function run() {
    if (user === undefined) await send("POST", "users", { name: form.name, password: form.password });
    else await send("PATCH", path`users/${user}`, { password: form.password });
    return user === undefined ? `Added user ${form.name}` : `Changed the password of ${user}`;
  }

  return html`<${Dialog} title=${user === undefined ? "Add a user" : `Change the password of ${user}`} submit="Save"
    run=${run} isDisabled=${differs}
    command=${command(user === undefined ? "user add" : "user password", [form.name || "NAME"])}>
    ${user === undefined && html`<${Field} label="Name" required ...${bind("name")} />`}
    <div class="fields">
      <${Field} label="Password" type="password" required autocomplete="new-password" ...${bind("password")} />
      <${Field} label="Password again" type="password" required autocomplete="new-password" ...${bind("again")}
        help=${differs && form.again && "The passwords differ."} />
    </div>
  <//>`;
}

/** @param {{user: string}} props */
function RemoveUserDialog({ user }) {
  async function run() {
    await send("DELETE", path`users/${user}`);
    return `Removed user ${user}`;
  }

  return html`<${Dialog} title="Remove ${user}" submit="Remove" isDangerous run=${run}
    command=${command("user remove", [user])}>
    <p>The user's connections are closed. Its ACLs stay, and apply to a new user of the same name.</p>
  <//>`;
}

/** @type {Column<User>[]} */
const USER_COLUMNS = [
  { name: "User", kind: "name", value: (row) => row.name },
  { name: "Mechanisms", kind: "minor", cell: (row) => row.mechanisms.join(", ") },
  { name: "", kind: "number", cell: ({ name }) => html`
    <${Action} label="Password" name="of ${name}" kind="quiet" needs="administrator"
      dialog=${() => html`<${PasswordDialog} user=${name} />`} />
    <${Action} label="Remove" name=${name} kind="quiet" needs="administrator"
      dialog=${() => html`<${RemoveUserDialog} user=${name} />`} />` },
];

function Users() {
  /** @type {import("../lib/poll.js").Polled<{users: User[]}>} */
  const polled = usePoll("users", 5000);
  const all = polled.data?.users ?? [];
  const rows = useFiltered(all, (row) => row.name);

  return html`<${Card} title="Users" actions=${html`<${Filter} label="Filter users" />
      <${Action} label="Add user" kind="primary" needs="administrator" dialog=${() => html`<${PasswordDialog} />`} />`}>
    <${PollState} of=${polled} />
    <${Table} isMain columns=${USER_COLUMNS} rows=${rows} sort="User" keyOf=${(/** @type {User} */ row) => row.name}
      empty=${polled.data && (all.length > 0 ? html`<${Empty} title="No user matches the filter" />`
        : html`<${Empty} title="No users yet">
          <span>Clients need one once the broker setting <code>login</code> is on.</span><//>`)} />
  <//>`;
}

const TABS = [
  { name: "users", label: "Users", view: Users },
  { name: "acls", label: "ACLs", view: Acls },
  { name: "check", label: "Check access", view: AccessCheck },
];

/** @param {{tab?: string}} props */
export function SecurityPage({ tab }) {
  const current = TABS.find((each) => each.name === tab) ?? TABS[0];

  return html`<${PageHead} title="Security" />
    <${Tabs} tabs=${TABS.map((each) => [each.label, link("security", each.name)])}
      current=${link("security", current.name)} />
    <${current.view} />`;
}
