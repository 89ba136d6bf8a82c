// SPDX-License-Identifier: Apache-2.0
// The cluster's health, with each problem and what to do about it.
import { useState } from "preact/hooks";
import { offlineSince } from "../lib/api.js";
import { count, plural, timestamp } from "../lib/format.js";
import { useStore } from "../lib/store.js";
import { html } from "../ui/html.js";
import { Advice, Badge, PollState } from "../ui/parts.js";

const PROBLEMS_AT_FIRST = 3;
/** The worst comes first. */
const LEVELS = [
  { severity: "unavailable", word: "Unavailable", tone: "bad", summary: "Parts of the cluster are unavailable" },
  { severity: "degraded", word: "Degraded", tone: "warn", summary: "The cluster is degraded" },
  { severity: "warning", word: "Warning", tone: "warn", summary: "The cluster is healthy, with warnings" },
];
const HEALTHY = { word: "Healthy", tone: "good", summary: "The cluster is healthy" };

/** @param {Problem} problem older releases report no severity */
function levelOf(problem) {
  const level = LEVELS.findIndex(({ severity }) => severity === problem.severity);
  return level >= 0 ? level : 1;
}

/** @param {Problems} problems */
export function healthOf({ problems }) {
  return LEVELS[Math.min(...problems.map(levelOf))] ?? HEALTHY;
}

/** @param {{problem: Problem}} props */
function ProblemItem({ problem }) {
  const { word, tone } = LEVELS[levelOf(problem)];
  const where = new Set([problem.broker !== null && `broker ${problem.broker}`, problem.place,
    problem.since_ms > 0 && `since ${timestamp(problem.since_ms).slice(0, 19)}`]);

  return html`<li>
    <${Badge} tone=${tone}>${word}<//>
    <div>
      <strong><${Advice} text=${problem.message} /></strong>
      <p><${Advice} text=${problem.hint} /></p>
      <small>${[...where].filter(Boolean).join(" · ")}</small>
    </div>
  </li>`;
}

/** @param {{problems: import("../lib/poll.js").Polled<Problems>}} props */
export function Health({ problems }) {
  const [showsAll, setShowsAll] = useState(false);
  const isOutdated = useStore(offlineSince) > 0 || problems.error !== undefined;

  if (!problems.data) return html`<${PollState} of=${problems} />`;
  const { tone, summary } = isOutdated ? { tone: "", summary: "The cluster's health is unknown" } : healthOf(problems.data);
  const { unlisted } = problems.data;
  const all = [...problems.data.problems].sort((a, b) => levelOf(a) - levelOf(b));
  const shown = showsAll ? all : all.slice(0, PROBLEMS_AT_FIRST);

  return html`<${PollState} of=${problems} />
  <section class="card health ${tone}" aria-label="Health">
    <h2>${summary}</h2>
    ${all.length > 0 && html`<ul>${shown.map((problem) => html`<${ProblemItem} problem=${problem} />`)}</ul>`}
    ${shown.length < all.length
      && html`<button type="button" onClick=${() => setShowsAll(true)}>Show all ${count(all.length)}</button>`}
    ${unlisted > 0 && html`<p>The brokers have ${plural(unlisted, "more problem")} than they list.</p>`}
  </section>`;
}
