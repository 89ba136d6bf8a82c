// SPDX-License-Identifier: Apache-2.0
// The frame around all screens: login, navigation, theme, and the state of the connection.
import { render } from "preact";
import { useEffect, useErrorBoundary, useRef, useState } from "preact/hooks";
import { hasCredentials, needsLogin, offlineSince, setCredentials, toApiError } from "./lib/api.js";
import { timeOfDay } from "./lib/format.js";
import { usePoll } from "./lib/poll.js";
import { link, useRoute } from "./lib/route.js";
import { Store, useStore } from "./lib/store.js";
import { openDialog, Permissions, SessionContext, toast } from "./ui/dialog.js";
import { html } from "./ui/html.js";
import { Badge, Empty, ErrorNotice, PollState } from "./ui/parts.js";
import { BrokersPage, recordThroughput } from "./views/brokers.js";
import { EventsPage } from "./views/events.js";
import { GroupPage } from "./views/group.js";
import { GroupsPage } from "./views/groups.js";
import { healthOf } from "./views/health.js";
import { LoginPage } from "./views/login.js";
import { MqttSessionPage, MqttSessionsPage } from "./views/mqtt.js";
import { OverviewPage } from "./views/overview.js";
import { SecurityPage } from "./views/security.js";
import { BrokerPage } from "./views/settings.js";
import { TopicPage } from "./views/topic.js";
import { TopicsPage } from "./views/topics.js";

const SECTIONS = [["", "Overview"], ["topics", "Topics"], ["groups", "Groups"], ["mqtt", "MQTT"],
  ["brokers", "Brokers"], ["security", "Security"], ["events", "Events"]];
const THEMES = ["system", "light", "dark"];
const THEME_KEY = "leat.theme";
const TOAST_MS = 6000;

const theme = new Store(localStorage.getItem(THEME_KEY) ?? "system");
document.documentElement.dataset.theme = theme.value;

function switchTheme() {
  theme.set(THEMES[(THEMES.indexOf(theme.value) + 1) % THEMES.length]);
  document.documentElement.dataset.theme = theme.value;
  localStorage.setItem(THEME_KEY, theme.value);
}

function logOut() {
  setCredentials(null);
  location.reload();
}

/**
 * @typedef {object} Cluster What is polled on every screen.
 * @property {import("./lib/poll.js").Polled<Problems>} problems
 * @property {import("./lib/poll.js").Polled<Brokers>} brokers
 * @property {import("./lib/poll.js").Polled<BrokersStats>} traffic
 */

/** @param {Cluster} cluster */
function Screen(cluster) {
  const [section, name, tab] = useRoute().segments;
  const [error] = useErrorBoundary((thrown) => reportError(thrown));

  if (error) return html`<${ErrorNotice} error=${toApiError(error)} />`;
  switch (section) {
    case "": return html`<${OverviewPage} ...${cluster} />`;
    case "topics":
      if (!name) return html`<${TopicsPage} />`;
      return html`<${Permissions} topic=${name}><${TopicPage} name=${name} tab=${tab} /><//>`;
    case "groups":
      if (!name) return html`<${GroupsPage} />`;
      return html`<${Permissions} group=${name}><${GroupPage} name=${name} /><//>`;
    case "mqtt": return name ? html`<${MqttSessionPage} id=${name} />` : html`<${MqttSessionsPage} />`;
    case "brokers":
      if (!name) return html`<${BrokersPage} ...${cluster} />`;
      return html`<${BrokerPage} id=${name} brokers=${cluster.brokers.data?.brokers ?? []} />`;
    case "security": return html`<${SecurityPage} tab=${name} />`;
    case "events": return html`<${EventsPage} />`;
    default: return html`<${Empty} title="There is no such page"><a href="#/">Go to the overview</a><//>`;
  }
}

/** @param {{brokers: Broker[], self: number}} props */
function OfflineBanner({ brokers, self }) {
  const since = useStore(offlineSince);
  const ownHost = brokers.find((broker) => broker.id === self)?.host;
  const others = brokers.filter((broker) => broker.host !== ownHost && /^[\w.-]+$/.test(broker.host)).slice(0, 5);

  return since > 0 && html`<div class="notice bad banner" role="alert">
    <strong>Broker ${self} has not answered since ${timeOfDay(since)}.</strong> What you see is outdated; the console keeps
    trying. ${others.length > 0 && "Every broker has a console:"}
    ${others.map(({ id, host }) =>
      html` <a href="${location.protocol}//${host}:${location.port}/${location.hash}">broker ${id}</a>`)}
  </div>`;
}

function Toast() {
  const latest = useStore(toast);
  const [expired, setExpired] = useState(latest);

  useEffect(() => {
    const timer = setTimeout(() => setExpired(latest), TOAST_MS);
    return () => clearTimeout(timer);
  }, [latest]);
  return html`<div class="toast" role="status">${latest !== expired && html`<div>${latest.text}</div>`}</div>`;
}

/** @param {{session: Session, problems?: Problems}} props */
function Sidebar({ session, problems }) {
  const [current] = useRoute().segments;
  const isOffline = useStore(offlineSince) > 0;
  const health = problems && !isOffline ? healthOf(problems) : undefined;
  const user = session.principal.replace(/^User:/, "");

  return html`<aside>
    <div class="brand">
      <a href="#/"><img src="console/icon.svg" alt="" width="26" height="26" />Leat</a>
      ${health && html`<${Badge} tone=${health.tone}>${health.word}<//>`}
    </div>
    <nav aria-label="Main">
      ${SECTIONS.filter(([name]) => name !== "mqtt" || session.mqtt || name === current).map(([name, label]) =>
        html`<a href=${link(name)} aria-current=${name === current ? "page" : undefined}>${label}</a>`)}
    </nav>
    <div class="account">
      ${session.access !== "all"
        && html`<${Badge} tone="warn">${session.access === "records" ? "No administration" : "Read-only"}<//>`}
      ${user !== "ANONYMOUS" && html`<span class="user">${user}</span>`}
      ${hasCredentials() && html`<button type="button" class="quiet" onClick=${logOut}>Log out</button>`}
      <button type="button" class="quiet" onClick=${switchTheme}>Theme: ${useStore(theme)}</button>
      <small>Leat ${session.version} · broker ${session.broker}</small>
    </div>
  </aside>`;
}

/** @param {{session: Session}} props */
function Frame({ session }) {
  const [section, name] = useRoute().segments;
  const problems = usePoll("problems");
  const brokers = usePoll("brokers");
  const traffic = usePoll("stats/brokers");
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  const page = `${section}/${section === "security" ? "" : name}`;
  const shownPage = useRef(page);

  useEffect(() => {
    if (shownPage.current === page) return;
    shownPage.current = page;
    openDialog.set(null);
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page]);
  recordThroughput(brokers.data, traffic);

  return html`<${SessionContext.Provider} value=${session}>
    <button type="button" class="skip" onClick=${() => main.current?.focus()}>Skip to content</button>
    <${Sidebar} session=${session} problems=${problems.data} />
    <main ref=${main} tabindex="-1">
      <${OfflineBanner} brokers=${brokers.data?.brokers ?? []} self=${session.broker} />
      <${Screen} key=${page} problems=${problems} brokers=${brokers} traffic=${traffic} />
    </main>
    ${useStore(openDialog)}
    <${Toast} />
  <//>`;
}

function App() {
  const isLoggedOut = useStore(needsLogin);
  const session = usePoll(isLoggedOut ? null : "session");

  if (isLoggedOut) return html`<${LoginPage} />`;
  return session.data
    ? html`<${Frame} session=${session.data} />`
    : html`<main class="centered"><${PollState} of=${session} /></main>`;
}

addEventListener("keydown", (event) => {
  const isTyping = event.target instanceof Element && event.target.closest("input, textarea, select, dialog");
  const filter = document.querySelector("input[type=search]");

  if (event.key !== "/" || event.ctrlKey || event.metaKey || isTyping || !(filter instanceof HTMLInputElement)) return;
  event.preventDefault();
  filter.focus();
  filter.select();
});

render(html`<${App} />`, document.getElementById("app") ?? document.body);
