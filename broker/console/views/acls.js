// SPDX-License-Identifier: Apache-2.0
// ACLs, and whether they allow an operation.
import { query, send } from "../lib/api.js";
import { plural, sentence } from "../lib/format.js";
import { usePoll } from "../lib/poll.js";
import { command } from "../lib/shell.js";
import { Action, Dialog } from "../ui/dialog.js";
import { Checkbox, Field, Filter, useFiltered, useForm, useParameter } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Command, Empty, ErrorNotice, PollState } from "../ui/parts.js";
import { Table } from "../ui/table.js";

/** @type {Record<string, string[]>} */
const OPERATIONS = {
  topic: ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs", "all"],
  group: ["read", "delete", "describe", "all"],
  cluster: ["describe", "create", "alter", "describe-configs", "alter-configs", "idempotent-write", "cluster-action",
    "all"],
  "transactional-id": ["write", "describe", "all"],
};
const RESOURCES = Object.keys(OPERATIONS);

/** @param {string} user with or without "User:" */
function principalOf(user) {
  return user.startsWith("User:") ? user : `User:${user}`;
}

/**
 * As `leat acl` writes it.
 * @param {{resource: string, name: string, pattern?: string}} acl
 */
function resourceOperand({ resource, name, pattern }) {
  return resource === "cluster" ? resource : `${resource}:${name}${pattern === "prefixed" ? "*" : ""}`;
}

/** @param {{mode?: string}} props */
function ModeNotice({ mode }) {
  return mode !== undefined && mode !== "enforce" && html`<div class="notice warn">
    ACLs are not enforced: the broker setting <code>acl</code> is <code>${mode}</code>, so every client may do everything,
    whatever they say.
  </div>`;
}

function AddAclDialog() {
  const [form, bind] = useForm({ user: "", permission: "allow", resource: "topic", name: "", host: "",
    operations: "read" });
  const { permission, resource } = form;
  const operations = OPERATIONS[resource].filter((each) => form.operations.split(",").includes(each));
  const isPrefix = resource !== "cluster" && form.name.length > 1 && form.name.endsWith("*");
  const acl = {
    principal: principalOf(form.user || "NAME"), permission, resource, pattern: isPrefix ? "prefixed" : "literal",
    name: resource === "cluster" ? "" : isPrefix ? form.name.slice(0, -1) : form.name, host: form.host || "*",
  };

  /** @param {string} operation */
  const bindOperation = (operation) => ({
    value: operations.includes(operation) ? "1" : "",
    onValue: (/** @type {string} */ on) =>
      bind("operations").onValue(String(on ? [...operations, operation] : operations.filter((each) => each !== operation))),
  });

  async function run() {
    await send("PATCH", "acls", { add: operations.map((operation) => ({ ...acl, operation })) });
    return `Added ${plural(operations.length, "ACL")}`;
  }

  return html`<${Dialog} title="Add ACLs" submit="Add" run=${run} isDisabled=${operations.length === 0}
    command=${command("acl add", [acl.principal, operations.join(","),
      resourceOperand({ ...acl, name: acl.name || "NAME" })], [["--deny", permission === "deny"], ["--host", form.host]])}>
    <div class="fields">
      <${Field} label="User" required help="* is every user." ...${bind("user")} />
      <${Field} label="Permission" options=${["allow", "deny"]} ...${bind("permission")} />
    </div>
    <div class="fields">
      <${Field} label="Resource" options=${RESOURCES} ...${bind("resource")} />
      ${resource !== "cluster" && html`<${Field} label="Name" required help="A final * matches by prefix."
        ...${bind("name")} />`}
    </div>
    <fieldset><legend>Operations</legend>${OPERATIONS[resource].map((each) =>
      html`<${Checkbox} label=${each} ...${bindOperation(each)} />`)}</fieldset>
    <${Field} label="From" placeholder="any address" help="An address, or a network such as 10.0.0.0/8."
      ...${bind("host")} />
  <//>`;
}

/** @param {Acl} acl */
function describeResource({ resource, pattern, name }) {
  if (resource === "cluster") return "the cluster";
  if (pattern === "prefixed") return `every ${resource} that begins with ${name}`;
  return name === "*" ? `every ${resource}` : `${resource} ${name}`;
}

/** @param {Acl} acl */
function describeAcl(acl) {
  const from = acl.host === "*" ? "" : ` from ${acl.host}`;
  return `${acl.permission} ${acl.principal} ${acl.operation} on ${describeResource(acl)}${from}`;
}

/** @param {Acl} acl */
function removeCommand(acl) {
  if (acl.pattern === "literal"
    && /.\*$/s.test(acl.name)) return "# leat cannot name this ACL: it takes a final * for a prefix";
  const flags = /** @type {[string, string | boolean][]} */ ([[`--${acl.permission}`, true], ["--host", acl.host]]);
  return command("acl remove", [acl.principal, acl.operation, resourceOperand(acl)], flags);
}

/** @param {{acl: Acl}} props */
function RemoveAclDialog({ acl }) {
  async function run() {
    await send("PATCH", "acls", { remove: [acl] });
    return "Removed the ACL";
  }

  return html`<${Dialog} title="Remove an ACL" submit="Remove" isDangerous run=${run}
    command=${removeCommand(acl)}>
    <p>${sentence(describeAcl(acl))}</p>
    ${acl.permission === "deny" && html`<div class="notice warn">Removing a deny ACL can grant access.</div>`}
  <//>`;
}

/** @type {Column<Acl>[]} */
const ACL_COLUMNS = [
  { name: "User", kind: "name", value: (row) => row.principal.replace(/^User:/, "") },
  { name: "Operation", kind: "wrap", value: (row) => row.operation,
    cell: (row) =>
      html`<${Badge} tone=${row.permission === "deny" ? "bad" : "good"}>${row.permission}<//> ${row.operation}` },
  { name: "Resource", kind: "wrap", value: describeResource },
  { name: "From", kind: "minor", value: (row) => row.host === "*" ? "any address" : row.host },
  { name: "", kind: "number",
    cell: (row) => html`<${Action} label="Remove" name=${describeAcl(row)} kind="quiet" needs="administrator"
    dialog=${() => html`<${RemoveAclDialog} acl=${row} />`} />` },
];

export function Acls() {
  /** @type {import("../lib/poll.js").Polled<{mode: string, acls: Acl[]}>} */
  const polled = usePoll("acls", 5000);
  const all = polled.data?.acls ?? [];
  const rows = useFiltered(all, describeAcl);

  return html`<${ModeNotice} mode=${polled.data?.mode} />
  <${Card} title="ACLs" actions=${html`<${Filter} label="Filter ACLs" />
      <${Action} label="Add ACLs" kind="primary" needs="administrator" dialog=${() => html`<${AddAclDialog} />`} />`}>
    <${PollState} of=${polled} />
    <${Table} isMain columns=${ACL_COLUMNS} rows=${rows} sort="User"
      keyOf=${(/** @type {Acl} */ row) => JSON.stringify(row)}
      empty=${polled.data && html`<${Empty} title=${all.length > 0 ? "No ACL matches the filter" : "No ACLs yet"} />`} />
  <//>`;
}

export function AccessCheck() {
  const [user, name, host] = ["user", "name", "host"].map((each) => useParameter(each));
  const resource = useParameter("resource", "topic");
  const chosen = useParameter("operation", "read");
  const operations = OPERATIONS[RESOURCES.includes(resource.value) ? resource.value : "topic"]
    .filter((each) => each !== "all");
  const question = {
    principal: principalOf(user.value),
    operation: operations.includes(chosen.value) ? chosen.value : operations[0],
    resource: resource.value,
    name: resource.value === "cluster" ? "" : name.value,
    host: host.value,
  };
  const isComplete = user.value !== "" && (question.name !== "" || question.resource === "cluster");
  /** @type {import("../lib/poll.js").Polled<{allowed: boolean, reason: string}>} */
  const { data, error } = usePoll(isComplete ? `acls/check${query(question)}` : null, 5000);

  return html`<${ModeNotice} mode=${usePoll("acls", 30_000).data?.mode} />
  <${Card} title="May a user do this?">
    <div class="fields toolbar">
      <${Field} label="User" ...${user} />
      <${Field} label="Operation" options=${operations} value=${question.operation} onValue=${chosen.onValue} />
      <${Field} label="Resource" options=${RESOURCES} ...${resource} />
      ${question.resource !== "cluster" && html`<${Field} label="Name" ...${name} />`}
      <${Field} label="From" placeholder="any address" ...${host} />
    </div>
    <${ErrorNotice} error=${error} />
    ${!isComplete && html`<${Empty} title="Name a user and a resource">The answer comes with the ACL that decides it.<//>`}
    ${data && html`<div class="notice ${data.allowed ? "good" : "bad"}" role="status">
      <strong>${data.allowed ? "Yes" : "No"}:</strong> ${data.reason}</div>
      <${Command} text=${command("acl check", [question.principal, question.operation, resourceOperand(question)],
        [["--host", host.value]])} />`}
  <//>`;
}
