// SPDX-License-Identifier: Apache-2.0
// A live chart of a numeric JSON field, with a line for each key.
import { useEffect, useMemo, useState } from "preact/hooks";
import { count, decimal, duration, plural } from "../lib/format.js";
import { follow } from "../lib/record_follow.js";
import { setParameters } from "../lib/route.js";
import { importedTimeField, listFields, newestThatFit, SERIES_MAX, timedBy, toSample, toSeries } from "../lib/samples.js";
import { Chart, COLORS } from "../ui/chart.js";
import { Field, useParameter } from "../ui/form.js";
import { html } from "../ui/html.js";
import { Card, Empty } from "../ui/parts.js";
import { Table } from "../ui/table.js";
import { FilterField, LiveError, LiveState, UnreadableNotice } from "./records.js";
import { PublishExample } from "./topics.js";

const LATEST_RECORDS = 3000;
const PERIODS = [["", "Latest records"], ["60", "Last minute"], ["900", "Last 15 minutes"], ["3600", "Last hour"],
  ["86400", "Last 24 hours"], ["604800", "Last 7 days"], ["all", "All records"]];
const NOT_GROUPED = "(nothing)";
const RECORD_TIME = "(record)";

/** @typedef {import("../lib/samples.js").Sample} Sample */
/** @typedef {ReturnType<typeof toSeries>["series"][number] & {color: string}} Line */

/**
 * The samples of the period, which follow the topic's committed records. If there are too many, they are its newest.
 * @param {TopicStats} topic
 * @param {number} periodMs 0: the latest records, however old they are
 * @param {string} partition
 * @param {string} where
 */
function useSamples(topic, periodMs, partition, where) {
  const empty = {
    samples: /** @type {Sample[]} */ ([]), isConnected: false, isPartial: false, undecoded: "", unreadable: 0,
    error: /** @type {import("./records.js").Failure} */ (undefined),
  };
  const [state, setState] = useState(empty);

  useEffect(() => {
    const controller = new AbortController();
    const latest = (/** @type {number} */ records) =>
      ({ offset: -Math.ceil(records / (partition ? 1 : topic.partitions)) });
    // After a skip it starts again, with a number of records that it can catch up on.
    const startOf = (/** @type {number} */ backlog) => backlog > 0 ? latest(backlog / 2)
      : periodMs > 0 ? { timestamp_ms: Math.max(Date.now() - periodMs, 0) } : latest(LATEST_RECORDS);
    let current = empty;
    let isStale = false; // the samples from before a skip stay until there are new ones

    setState(empty);
    const filter = { partition, where, isolation: "read_committed" };
    follow(topic.name, startOf, filter, controller.signal, ({ records, hasSkipped, error, ...page }) => {
      const fromMs = periodMs > 0 ? Date.now() - periodMs : -Infinity;
      const kept = isStale && records.length > 0 ? [] : current.samples;
      const all = kept.concat(records.map(toSample)).filter(({ timeMs }) => timeMs >= fromMs);
      const samples = newestThatFit(all);
      const isPartial = current.isPartial || hasSkipped || (periodMs > 0 && samples.length < all.length);
      isStale = hasSkipped || (isStale && records.length === 0);
      const undecoded = records.find((record) => record.value_error)?.value_error ?? current.undecoded;
      const unreadable = current.unreadable + (page.unreadable ?? 0);
      current = { samples, isConnected: true, isPartial, undecoded, unreadable, error };
      setState(current);
    });
    return () => controller.abort();
  }, [topic.name, periodMs, partition, where]);
  return state;
}

/** @type {Column<Line>[]} */
const LINE_COLUMNS = [
  { name: "Line", kind: "name", value: (row) => row.label,
    cell: (row) => html`<svg class="swatch" viewBox="0 0 2 2" aria-hidden="true"><circle cx="1" cy="1" r="1"
      fill=${row.color} /></svg>${row.label}` },
  { name: "Latest", kind: "number", value: (row) => row.last, cell: (row) => decimal(row.last) },
  { name: "Minimum", kind: "number", value: (row) => row.min, cell: (row) => decimal(row.min) },
  { name: "Mean", kind: "number minor", value: (row) => row.mean, cell: (row) => decimal(row.mean) },
  { name: "Maximum", kind: "number", value: (row) => row.max, cell: (row) => decimal(row.max) },
  { name: "Records", kind: "number minor", value: (row) => row.count },
];

/**
 * The choices, and the chosen one even if no record has it yet.
 * @param {string[]} choices
 * @param {string} chosen
 */
function including(choices, chosen) {
  return chosen === "" || choices.includes(chosen) ? choices : [chosen, ...choices];
}

/** @param {{topic: TopicStats}} props */
export function FieldChart({ topic }) {
  const [period, by, filter, partition, chosen, where, time] =
    ["period", "by", "filter", "partition", "field", "where", "time"].map((name) => useParameter(name));
  const periodMs = period.value === "all" ? Infinity : Math.max(Math.floor(Number(period.value)) || 0, 0) * 1000;
  const timeField = time.value === RECORD_TIME ? "" : time.value;
  // A broker finds records by their timestamps, not by a field.
  const state = useSamples(topic, timeField && periodMs > 0 ? Infinity : periodMs, partition.value, where.value);
  const { samples, error } = state;
  const [typed, setTyped] = useState(where.value);
  const fields = useMemo(() => listFields(samples), [samples]);
  const field = chosen.value || (fields.numeric[0] ?? "");

  // The first field stays chosen when later records have others.
  useEffect(() => {
    if (field !== chosen.value) chosen.onValue(field);
  }, [field, chosen.value]);

  // An imported table is drawn whole, by its own times.
  useEffect(() => {
    const imported = time.value === "" && importedTimeField(samples, fields.times);
    if (imported) setParameters({ time: imported, period: period.value || "all" });
  }, [samples, time.value]);

  const { times, series, intervalMs, groupCount, strayCount, textCount } = useMemo(() => {
    /** @param {Sample} sample */
    const labelOf = (sample) => by.value === "" ? sample.key : by.value === NOT_GROUPED
      ? field : String(sample.fields.get(by.value) ?? "(none)");
    const text = filter.value.toLowerCase();
    const matching = text ? samples.filter((sample) => labelOf(sample).toLowerCase().includes(text)) : samples;
    const fromMs = periodMs > 0 ? Date.now() - periodMs : -Infinity;
    const timed = timeField ? timedBy(matching, timeField).filter(({ timeMs }) => timeMs >= fromMs) : matching;
    return toSeries(timed, field, labelOf);
  }, [samples, field, by.value, filter.value, timeField, periodMs]);

  const perPartition = Math.ceil(LATEST_RECORDS / topic.partitions);
  const hasUnevenStart = useMemo(() => !period.value && !partition.value && topic.partitions > 1
    && topic.logs?.some((log) => (log.end_offset ?? 0) - (log.start_offset ?? 0) > perPartition),
  [period.value, partition.value]);
  const notes = [
    plural(samples.length, "record"),
    intervalMs > 1 && `each point is the mean of ${intervalMs < 2000 ? `${intervalMs} ms` : duration(intervalMs)}`,
    groupCount > SERIES_MAX && `the ${SERIES_MAX} most frequent of ${count(groupCount)} lines`,
    state.undecoded && series.length > 0 && `some are not decoded: ${state.undecoded}`,
    textCount > 0 && `${count(textCount)} whose ${field} is not a number left out`,
    strayCount > 0 && `${count(strayCount)} with a timestamp far from the others left out`,
  ];
  const nothing = samples.length === 0
    ? html`<${Empty} title=${where.value ? "No record matches"
      : period.value ? "No records in this period" : "Waiting for records"}>
        Publish JSON with a number, and its graph appears here:<${PublishExample} topic=${topic.name} />
      <//>`
    : html`<${Empty} title="No numbers to draw">
        ${fields.numeric.length > 0 ? "No record matches the field, the period and the filter."
          : state.undecoded ? `These records are not decoded: ${state.undecoded}.`
            : `These records are neither numbers nor JSON with a numeric field. Import a table that has numbers such as
              31,4 or 1,002 with --decimal-mark.`}
      <//>`;

  return html`<${Card}>
    <div class="fields toolbar">
      <${Field} label="Field" options=${including(fields.numeric, field)} value=${field} onValue=${chosen.onValue}
        disabled=${field === ""} />
      <${Field} label="Group by" options=${[["", "Key"], [NOT_GROUPED, "Nothing"],
        ...including(fields.labels, by.value === NOT_GROUPED ? "" : by.value)]} ...${by} />
      <${Field} label="Period" options=${PERIODS} ...${period} />
      <${Field} label="Partition" type="number" min="0" max=${topic.partitions - 1} placeholder="all" ...${partition} />
      <${Field} label="Time" options=${[[RECORD_TIME, "Timestamp"], ...including(fields.times, timeField)]}
        value=${timeField || RECORD_TIME} onValue=${time.onValue}
        title="Fields such as 2026-11-22, or Unix times. Import other forms with --time-field and --time-format." />
      <${FilterField} value=${typed} onValue=${setTyped} onChange=${() => where.onValue(typed)} />
      <${Field} label="Filter lines" type="search" ...${filter} />
    </div>
    <div class="bar"><span><${LiveState} ...${state} /> ${notes.filter(Boolean).join("; ")}</span></div>
    <${LiveError} topic=${topic} error=${error} />
    <${UnreadableNotice} amount=${state.unreadable} />
    ${state.isPartial && html`<div class="notice warn">
      There are more records than the console can read, so the chart has only the newest.
    </div>`}
    ${hasUnevenStart && series.length > 1 && html`<div class="bar muted">
      The chart began with the latest ${count(perPartition)} records of each partition, so lines may begin at different
      times. Choose a period to compare them.
    </div>`}
    ${series.length === 0 ? state.isConnected && !error && nothing : html`
      <${Chart} label="${field} over time" times=${times} series=${series} format=${decimal} height=${340} isSampled />
      <${Table} columns=${LINE_COLUMNS} rows=${series.map((line, at) => ({ ...line, color: COLORS[at] }))}
        keyOf=${(/** @type {Line} */ row) => row.label} />`}
  <//>`;
}
