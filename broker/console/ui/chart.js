// SPDX-License-Identifier: Apache-2.0
// Lines over time, drawn by uPlot.
import { useLayoutEffect, useRef } from "preact/hooks";
import { timestamp } from "../lib/format.js";
import { html } from "./html.js";

/** These and the greys are legible on both themes, so a change of theme needs no redraw. */
export const COLORS = ["#1098ad", "#e8590c", "#845ef7", "#37b24d", "#e64980", "#d9a404", "#4c6ef5", "#a9714b",
  "#82a81e", "#cc5de8", "#f03e3e", "#748294"];
const AXIS = { stroke: "#7d8794", grid: { stroke: "#8891a026", width: 1 }, ticks: { show: false },
  font: "11px Inter, system-ui, sans-serif" };
/** Tick labels: start and end in the timestamp text, and the minimum tick distance in seconds. */
const TICK_PARTS = [[0, 10, 86_400], [5, 16, 14_400], [11, 16, 60], [11, 19, 1], [11, 23, 0]];
const SPAN_MIN_S = 60;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);

/**
 * @typedef {object} ChartProps
 * @property {string} label for screen readers
 * @property {number[]} times seconds since 1970, ascending
 * @property {{label: string, values: (number | null | undefined)[]}[]} series null interrupts a line
 * @property {(value: number | null) => string} format
 * @property {number} [height]
 * @property {boolean} [isBytes]
 * @property {boolean} [isSampled] the series have values at different times, and the axis need not include 0
 */

/**
 * Where there is no room for all points, those that no line reaches are still drawn.
 * @param {import("uplot")} plot
 * @param {number} line
 * @param {boolean} hasRoom
 */
function choosePoints(plot, line, hasRoom) {
  if (hasRoom) return null;
  const values = plot.data[line];
  const places = Array.from(values, (_, at) => at).filter((at) => values[at] !== undefined);
  const isValue = (/** @type {number} */ at) => typeof values[places[at]] === "number";
  return places.filter((_, at) => isValue(at) && !isValue(at - 1) && !isValue(at + 1));
}

/**
 * @param {ChartProps} props
 * @param {number} width
 * @returns {import("uplot").Options}
 */
function plotOptions({ series, format, height = 170, isSampled, isBytes }, width) {
  return {
    width,
    height,
    padding: [12, 24, 0, 0],
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times[times.length - 1] ?? Date.now() / 1000;
          return [last - times[0] >= (isSampled ? 0.01 : SPAN_MIN_S) ? times[0] : last - SPAN_MIN_S, last];
        },
      },
      y: isSampled ? {} : { range: (_, min, max) => [0, Math.max((max ?? 0) * 1.15, 4)] },
    },
    axes: [
      {
        ...AXIS,
        size: 28,
        space: 90,
        values: (_, ticks, axis, space, step) => ticks.map((tick) => {
          const [from, to] = TICK_PARTS.find((part) => step >= part[2]) ?? [];
          return timestamp(Math.round(tick * 1000)).slice(from, to);
        }),
      },
      { ...AXIS, ...(isBytes && { incrs: POWERS_OF_TWO }), values: (_, ticks) => ticks.map(format),
        size: (_, texts) => 22 + 6.5 * Math.max(3, ...(texts ?? []).map((text) => text.length)) },
    ],
    series: [
      { label: "Time", value: (_, time) => time === null ? "" : timestamp(time * 1000).slice(0, isSampled ? 23 : 19) },
      ...series.map(({ label }, at) => ({
        label,
        stroke: COLORS[at],
        fill: isSampled ? undefined : `${COLORS[at]}18`,
        width: 1.75,
        points: isSampled ? { size: 4, fill: COLORS[at], filter: choosePoints } : { show: false },
        value: (/** @type {unknown} */ _, /** @type {number | null} */ value) => typeof value === "number"
          ? format(value) : "",
      })),
    ],
  };
}

/** @param {ChartProps} props */
export function Chart(props) {
  const { label, times, series } = props;
  const element = useRef(/** @type {HTMLDivElement | null} */ (null));
  const plot = useRef(/** @type {import("uplot") | null} */ (null));
  const labels = JSON.stringify(series.map((line) => line.label));

  useLayoutEffect(() => {
    const parent = element.current;
    if (!parent) return undefined;
    const made = new uPlot(plotOptions(props, parent.clientWidth), [[], ...series.map(() => [])], parent);
    const observer = new ResizeObserver(() => {
      if (parent.clientWidth !== made.width) made.setSize({ width: parent.clientWidth, height: made.height });
    });
    plot.current = made;
    observer.observe(parent);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [labels]);
  useLayoutEffect(() => plot.current?.setData([[...times], ...series.map((line) => [...line.values])]));
  const isEmpty = !props.isSampled && series[0].values.filter((value) => value !== null).length < 2;
  return html`<div class="chart" data-note=${isEmpty ? "Collecting values…" : undefined} ref=${element} role="img"
    aria-label=${label}></div>`;
}

/** @param {{trend: Trend}} props the latest values, small enough for a table */
export function Sparkline({ trend }) {
  const values = trend.values.slice(-30).filter((value) => value !== null);
  const max = Math.max(...values, 1);
  const points = values.map((value, at) =>
    `${(at * 72 / Math.max(values.length - 1, 1)).toFixed(1)},${(18 - 16 * value / max).toFixed(1)}`);
  return html`<svg class="sparkline" viewBox="0 0 72 20" aria-hidden="true"><polyline points=${points.join(" ")} /></svg>`;
}
