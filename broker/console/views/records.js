// SPDX-License-Identifier: Apache-2.0
// The records of a topic: stored ones from a chosen position, or a live tail.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { changeCount, sleep, toApiError } from "../lib/api.js";
import { count, inputTime, plural } from "../lib/format.js";
import { follow } from "../lib/record_follow.js";
import { KEY_TYPES } from "../lib/record_keys.js";
import { resolveOutcomes } from "../lib/record_outcomes.js";
import { RecordScan, recordSize } from "../lib/record_scan.js";
import { setParameters, useRoute } from "../lib/route.js";
import { useStore } from "../lib/store.js";
import { Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Badge, Card, Empty, ErrorNotice, Meter } from "../ui/parts.js";
import { ColumnChoice, Downloads, RecordTable } from "./record_table.js";
import { PublishExample } from "./topics.js";

const LIMITS = ["100", "1000", "10000"];
const TAIL_BYTES_MAX = 32 << 20;
const OUTCOMES_MS = 1000;
const STARTS = [["", "Newest"], ["live", "Live tail"], ["oldest", "Oldest"], ["offset", "Offset"], ["time", "Time"]];
const ISOLATIONS = [["", "Uncommitted"], ["read_committed", "Committed"]];
const SEARCH = /** @type {const} */ (["from", "at", "partition", "key", "keyType", "contains", "where", "limit", "isolation"]);

/** @typedef {Record<typeof SEARCH[number], string>} Search */
/** @typedef {import("../lib/api.js").ApiError | undefined} Failure */

/** @param {{amount: number}} props */
export function UnreadableNotice({ amount }) {
  return amount > 0 && html`<div class="notice warn">
    The filter left out ${plural(amount, "record")} whose value is not JSON, or could not be decoded.
  </div>`;
}

/** @param {{topic: TopicStats, search: Search}} props */
function StoredRecords({ topic: { name: topic }, search }) {
  const scan = useMemo(() => new RecordScan(topic, { ...search, at: Number(search.at) || 0 }), []);
  const limit = Number(search.limit);
  const [load, setLoad] = useState({ wanted: limit, controller: new AbortController() });
  const [state, setState] = useState({ isBusy: true, error: /** @type {Failure} */ (undefined) });
  const records = useMemo(() => scan.records.slice(0, load.wanted), [state]);

  useEffect(() => {
    const { signal } = load.controller;
    const onProgress = () => setState({ isBusy: true, error: undefined });
    onProgress();
    scan.load(load.wanted, signal, onProgress).then(
      () => setState({ isBusy: false, error: undefined }),
      (thrown) => setState({ isBusy: false, error: signal.aborted ? undefined : toApiError(thrown) }));
    return () => load.controller.abort();
  }, [load]);

  const isComplete = records.length === load.wanted;
  const hasMore = state.error !== undefined || (scan.remaining > 0 && !scan.isFull)
    || (isComplete && scan.records.length > records.length);
  const more = () => setLoad({ wanted: load.wanted + (isComplete ? limit : 0), controller: new AbortController() });
  const searched = `searched ${scan.remaining === 0 && !state.isBusy ? "all " : ""}${plural(scan.examined, "record")}`;
  const found = isComplete ? scan.records.length : records.length;
  const shown = found > records.length ? `${count(records.length)} of ` : "";
  const summary = scan.isSearch ? `${shown}${plural(found, "result")}; ${searched}`
    : state.isBusy && records.length === 0 ? "Loading…" : plural(records.length, "record");
  const isTopicEmpty = !scan.isSearch && !search.partition && !["offset", "time"].includes(search.from)
    && !search.isolation && scan.unavailable.length === 0;
  const empty = isTopicEmpty && !hasMore
    ? html`<${Empty} title="This topic has no records">
        Publish one here, or from anywhere:<${PublishExample} topic=${topic} />
      <//>`
    : html`<${Empty} title=${hasMore ? "Nothing found so far" : "No record matches"} />`;

  return html`<div class="bar">
      <span role="status" aria-busy=${state.isBusy}>${summary}</span>
      ${state.isBusy && scan.isSearch && html`<${Meter} share=${scan.total > 0 ? 1 - scan.remaining / scan.total : 0}
        label="${count(scan.remaining)} left" />`}
      ${state.isBusy
        ? html`<button type="button" onClick=${() => load.controller.abort()}>Cancel</button>`
        : hasMore && html`<button type="button"
          onClick=${more}>${state.error ? "Try again" : scan.isSearch ? "Search further" : "Load more"}</button>`}
      <${ColumnChoice} records=${records} /><${Downloads} topic=${topic} records=${records} />
    </div>
    <${ErrorNotice} error=${state.error} />
    <${UnreadableNotice} amount=${scan.unreadable} />
    ${scan.unavailable.length > 0 && html`<div class="notice warn">
      ${plural(scan.unavailable.length, "partition")} without a leader could not be
        read: ${scan.unavailable.slice(0, 20).join(", ")}
    </div>`}
    ${scan.isFull && html`<div class="notice warn">
      The console has loaded as much as it keeps in memory. Start at an offset or a time to see other records.
    </div>`}
    <${RecordTable} records=${records} empty=${!state.isBusy && !state.error && empty} />`;
}

/**
 * The newest records that fit, the newest first.
 * @param {StoredRecord[]} older
 * @param {StoredRecord[]} added
 * @param {number} limit
 */
function keepNewest(older, added, limit) {
  let size = 0;
  const newest = [...added].reverse().sort((a, b) => b.timestamp_ms - a.timestamp_ms);
  return [...newest, ...older].slice(0, limit)
    .filter((record, at) => (size += recordSize(record)) <= TAIL_BYTES_MAX || at === 0);
}

/**
 * @param {{isPaused?: boolean, isConnected: boolean, error: Failure}} props
 */
export function LiveState({ isPaused, isConnected, error }) {
  if (error) return html`<${Badge} tone="bad">${error.isTemporary ? "Reconnecting" : "Stopped"}<//>`;
  if (isPaused || !isConnected) return html`<${Badge}>${isPaused ? "Paused" : "Connecting"}<//>`;
  return html`<${Badge} tone="good">Live<//>`;
}

/** @param {{topic: TopicStats, error: Failure}} props */
export function LiveError({ topic, error }) {
  if (error?.code !== "LEADER_NOT_AVAILABLE" || topic.offline === 0) {
    return html`<${ErrorNotice} error=${error?.status === 0 ? undefined : error} />`;
  }
  return html`<div class="notice bad" role="alert">
    The topic has ${plural(topic.offline, "partition")} without a leader. You can choose another partition and follow that.
  </div>`;
}

/** @param {{topic: TopicStats, search: Search}} props */
function LiveRecords({ topic, search }) {
  const [tail, setTail] = useState({
    records: /** @type {StoredRecord[]} */ ([]), received: 0, unreadable: 0, isConnected: false, hasSkipped: false,
    error: /** @type {Failure} */ (undefined),
  });
  const [frozen, setFrozen] = useState(/** @type {StoredRecord[] | null} */ (null));
  const records = frozen ?? tail.records;

  useEffect(() => {
    const controller = new AbortController();
    const start = () => ({ offset: "latest" });
    follow(topic.name, start, search, controller.signal, (event) => setTail((old) => ({
      records: keepNewest(old.records, event.records, Number(search.limit)),
      received: old.received + event.records.length,
      unreadable: old.unreadable + (event.unreadable ?? 0),
      isConnected: true,
      hasSkipped: old.hasSkipped || event.hasSkipped,
      error: event.error,
    })));
    return () => controller.abort();
  }, []);

  // Most transactions are still open when their records arrive.
  const shown = useRef(records);
  shown.current = records;
  useEffect(() => {
    const controller = new AbortController();
    (async () => {
      while (!search.isolation && !controller.signal.aborted) {
        await resolveOutcomes(shown.current, controller.signal);
        if (shown.current.some((record) => record.transactional)) setTail((old) => ({ ...old }));
        await sleep(OUTCOMES_MS, controller.signal);
      }
    })();
    return () => controller.abort();
  }, []);

  return html`<div class="bar">
      <span><${LiveState} isPaused=${frozen !== null} ...${tail} /> ${plural(tail.received, "record")} received</span>
      <button type="button" onClick=${() => setFrozen(frozen ? null : records)}>${frozen ? "Resume" : "Pause"}</button>
      <${ColumnChoice} records=${records} /><${Downloads} topic=${topic.name} records=${records} />
    </div>
    <${LiveError} topic=${topic} error=${tail.error} />
    <${UnreadableNotice} amount=${tail.unreadable} />
    ${tail.hasSkipped && html`<div class="notice warn">
      Records arrive faster than the console reads them, so some were skipped.
    </div>`}
    <${RecordTable} records=${records} onOpen=${() => setFrozen(records)}
      empty=${!tail.error && html`<${Empty} title="Waiting for records">New records appear here as they arrive.<//>`} />`;
}

/** @param {import("../ui/form.js").Binding} props */
export function FilterField(props) {
  return html`<${Field} label="Filter" type="search" maxlength="1024" placeholder="temp > 30 and room = lab"
    title="Compare fields with = != < <= > >= or contains; combine with and, or, not" ...${props} />`;
}

/** @param {{topic: TopicStats, search: Search, onSubmit: () => void}} props */
function SearchForm({ topic, search, onSubmit }) {
  const localTime = inputTime(search.from === "time" ? Number(search.at) || 0 : Date.now() - 3_600_000);
  const initial = { ...search, offset: search.from === "offset" ? search.at : "0", time: localTime };
  const [form, bind] = useForm(initial);
  const applied = useRef(search);

  /** @param {typeof form} values */
  function apply({ from, partition, key, keyType, contains, where, limit, isolation, offset, time }) {
    const at = from === "offset" ? offset : from === "time" ? String(new Date(time).getTime() || 0) : "";
    applied.current = { from, at, partition, key, keyType, contains, where, limit, isolation };
    setParameters({ ...applied.current, limit: limit === LIMITS[0] ? "" : limit });
    onSubmit();
  }

  /** @param {"from" | "limit" | "isolation" | "keyType"} name a choice that applies at once */
  const bindChoice = (name) => ({
    value: form[name],
    onValue: (/** @type {string} */ value) => {
      bind(name).onValue(value);
      apply({ ...form, [name]: value });
    },
  });

  // The address can also be changed by a link, or by hand.
  useEffect(() => {
    if (JSON.stringify(applied.current) === JSON.stringify(search)) return;
    applied.current = search;
    for (const [name, value] of Object.entries(initial)) bind(/** @type {keyof typeof form} */ (name)).onValue(value);
  }, [JSON.stringify(search)]);

  /** @param {Event} event */
  function submit(event) {
    event.preventDefault();
    apply(form);
  }

  return html`<form class="fields toolbar" onSubmit=${submit}>
    <${Field} label="Start" options=${STARTS} ...${bindChoice("from")} />
    ${form.from === "offset" && html`<${Field} label="Offset" type="number" min="0" required ...${bind("offset")} />`}
    ${form.from === "time" && html`<${Field} label="Time" type="datetime-local" step="1" required ...${bind("time")} />`}
    <${Field} label="Partition" type="number" min="0" max=${topic.partitions - 1} placeholder="all"
      ...${bind("partition")} />
    <${Field} label="Key" placeholder="any" ...${bind("key")} />
    <${Field} label="Key type" options=${KEY_TYPES} ...${bindChoice("keyType")} />
    <${Field} label="Isolation" options=${ISOLATIONS} ...${bindChoice("isolation")} />
    <${Field} label="Limit" options=${LIMITS} ...${bindChoice("limit")} />
    <div class="row-break"></div>
    <${Field} label="Text" type="search" maxlength="256" placeholder="in key, value or headers" ...${bind("contains")} />
    <${FilterField} ...${bind("where")} />
    <button>${form.key || form.contains || form.where ? "Search" : "Refresh"}</button>
  </form>`;
}

/** @param {{topic: TopicStats}} props */
export function Records({ topic }) {
  const { parameters } = useRoute();
  const search = /** @type {Search} */ (Object.fromEntries(SEARCH.map((name) => [name, parameters[name] ?? ""])));
  const [submits, setSubmits] = useState(0);
  const changes = useStore(changeCount);
  const isLive = search.from === "live";

  if (!LIMITS.includes(search.limit)) search.limit = LIMITS[0];
  return html`<${Card}>
    <${SearchForm} topic=${topic} search=${search} onSubmit=${() => setSubmits(submits + 1)} />
    <${isLive ? LiveRecords : StoredRecords} key=${JSON.stringify([search, submits, isLive || changes])}
      topic=${topic} search=${search} />
  <//>`;
}
