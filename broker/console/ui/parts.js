// SPDX-License-Identifier: Apache-2.0
// Small components that many screens use.
import { useEffect, useState } from "preact/hooks";
import { sentence } from "../lib/format.js";
import { html } from "./html.js";

/** @param {{title: string, parent?: [string, string], badge?: Content, children?: Content}} props */
export function PageHead({ title, parent, badge, children }) {
  useEffect(() => {
    document.title = `${title} · Leat`;
  }, [title]);
  return html`<header class="page-head">
    <div>
      ${parent && html`<a class="parent" href=${parent[1]}>${parent[0]}</a>`}
      <div class="title"><h1>${title}</h1>${badge}</div>
    </div>
    <div class="actions">${children}</div>
  </header>`;
}

/** @param {{title?: string, actions?: Content, children: Content}} props */
export function Card({ title, actions, children }) {
  return html`<section class="card" aria-label=${title}>
    ${title && html`<header><h2>${title}</h2><div class="actions">${actions}</div></header>`}
    ${children}
  </section>`;
}

/** @param {{tabs: [string, string][], current: string}} props labels and links */
export function Tabs({ tabs, current }) {
  return html`<nav class="tabs" aria-label="Sections">
    ${tabs.map(([label, href]) => html`<a href=${href} aria-current=${href === current ? "page" : undefined}>${label}</a>`)}
  </nav>`;
}

/** @param {{figures: [string, Content, Content?][], isCompact?: boolean}} props labels, values and notes */
export function Figures({ figures, isCompact }) {
  return html`<dl class=${isCompact ? "facts" : "figures"}>
    ${figures.map(([label, value, note]) => html`<div>
      <dt>${label}</dt><dd>${value}</dd>${note && html`<dd class="note">${note}</dd>`}
    </div>`)}
  </dl>`;
}

/** @param {{tone?: "good" | "warn" | "bad", children: Content}} props */
export function Badge({ tone, children }) {
  return html`<span class="badge ${tone ?? ""}">${children}</span>`;
}

/** @param {{share: number, label: string, tone?: string}} props `share` is from 0 to 1 */
export function Meter({ share, label, tone }) {
  return html`<span class="meter ${tone ?? ""}">
    <progress max="1" value=${share} aria-label=${label}></progress><span>${label}</span>
  </span>`;
}

/** @param {{title: string, children?: Content}} props */
export function Empty({ title, children }) {
  return html`<div class="empty"><strong>${title}</strong>${children}</div>`;
}

/** @param {{text: string}} props */
export function Command({ text }) {
  const [copied, setCopied] = useState("");

  /** @param {Event & {currentTarget: HTMLElement}} event */
  async function copy({ currentTarget }) {
    getSelection()?.selectAllChildren(currentTarget.previousElementSibling ?? currentTarget);
    // Pages without TLS have no navigator.clipboard.
    if (navigator.clipboard) await navigator.clipboard.writeText(text);
    else document.execCommand("copy");
    setCopied(text);
  }
  return html`<div class="command">
    <code>${text}</code><button type="button" class="quiet" onClick=${copy}>${copied === text ? "Copied" : "Copy"}</button>
  </div>`;
}

/** @param {{text: string}} props a broker's sentence; its quoted commands become code */
export function Advice({ text }) {
  return sentence(text).split(/'(leatd? [^']+)'/).map((part, at) => at % 2 ? html`<code>${part}</code>` : part);
}

/** @param {{error?: import("../lib/api.js").ApiError}} props */
export function ErrorNotice({ error }) {
  if (!error) return null;
  // Hints that name routes are for programs.
  const hint = /\/v1\/|PATCH/.test(error.hint) ? "" : error.hint;
  return html`<div class="notice ${error.status === 403 ? "warn" : "bad"}" role="alert">
    <strong>${sentence(error.message)}</strong> ${hint && html`<${Advice} text=${hint} />`}
  </div>`;
}

/**
 * What stands above polled data, or in its place. A lost connection has a banner of its own.
 * @param {{of: import("../lib/poll.js").Polled<unknown>}} props
 */
export function PollState({ of: { data, error } }) {
  if (error && (error.status !== 0 || data === undefined)) return html`<${ErrorNotice} error=${error} />`;
  return data === undefined ? html`<div class="empty loading" aria-busy="true">Loading…</div>` : null;
}
