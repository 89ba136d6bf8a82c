// SPDX-License-Identifier: Apache-2.0
// A table that draws one page of its rows, so that long lists stay quick.
import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { count, UNKNOWN } from "../lib/format.js";
import { setParameters, useRoute } from "../lib/route.js";
import { html } from "./html.js";

const collator = new Intl.Collator("en", { numeric: true });

/**
 * Unknown values come last in both directions.
 * @template Row
 * @param {Row[]} rows
 * @param {NonNullable<Column<Row>["value"]>} valueOf
 * @param {number} direction
 */
function sortRows(rows, valueOf, direction) {
  return rows.map((row) => ({ row, value: valueOf(row) ?? null })).sort(({ value: a }, { value: b }) => {
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    return direction * (typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b)));
  }).map(({ row }) => row);
}

/**
 * @template Row
 * @param {Column<Row>} column
 * @param {Row} row
 */
function cellOf(column, row) {
  if (column.cell) return column.cell(row);
  const value = column.value?.(row);
  return typeof value === "number" ? count(value) : value ?? UNKNOWN;
}

/**
 * @template Row
 * @param {object} props
 * @param {Column<Row>[]} props.columns
 * @param {Row[]} props.rows
 * @param {(row: Row) => string | number} props.keyOf
 * @param {Content} props.empty shown when there are no rows
 * @param {string} [props.sort] the column that it is sorted by at first; "-" in front: descending
 * @param {boolean} [props.isMain] the address holds its order and page; at most one on a screen
 * @param {number} [props.pageRows]
 * @param {(row: Row) => Content} [props.detail] shown below the row
 */
export function Table({ columns, rows, keyOf, empty, sort: firstSort = "", isMain, pageRows = 50, detail }) {
  const { parameters } = useRoute();
  const [own, setOwn] = useState(/** @type {Record<string, string | undefined>} */ ({}));
  const state = isMain ? parameters : own;
  const change = (/** @type {Record<string, string>} */ changes) => isMain
    ? setParameters(changes) : setOwn({ ...own, ...changes });

  if (rows.length === 0) return empty;
  const sort = state.sort ?? firstSort;
  const isDescending = sort.startsWith("-");
  const sortColumn = columns.find((column) => column.name === sort.replace(/^-/, ""));
  const sorted = sortColumn?.value ? sortRows(rows, sortColumn.value, isDescending ? -1 : 1) : rows;
  const pages = Math.ceil(rows.length / pageRows);
  const page = Math.max(1, Math.min(Math.floor(Number(state.page)) || 1, pages));
  const first = (page - 1) * pageRows;

  /** @param {Column<Row>} column */
  function heading(column) {
    const isSorted = column === sortColumn;
    const descends = isSorted ? !isDescending : column.kind?.includes("number");
    const onClick = () => change({ sort: (descends ? "-" : "") + column.name, page: "" });
    return html`<th class=${column.kind} aria-sort=${isSorted ? isDescending ? "descending" : "ascending" : undefined}>
      ${column.value ? html`<button type="button" onClick=${onClick}>${column.name}</button>` : column.name}
    </th>`;
  }

  /** @param {Row} row */
  function line(row) {
    const below = detail?.(row);
    return html`<${Fragment} key=${keyOf(row)}>
      <tr>${columns.map((column) => html`<td class=${column.kind}>${cellOf(column, row)}</td>`)}</tr>
      ${below && html`<tr class="detail"><td colspan=${columns.length}>${below}</td></tr>`}
    <//>`;
  }

  return html`<div class="scroll"><table>
      <thead><tr>${columns.map(heading)}</tr></thead>
      <tbody>${sorted.slice(first, first + pageRows).map(line)}</tbody>
    </table></div>
    ${pages > 1 && html`<div class="bar">
      <span>${count(first + 1)}–${count(Math.min(first + pageRows, rows.length))} of ${count(rows.length)}</span>
      <button type="button" disabled=${page === 1} onClick=${() => change({ page: String(page - 1) })}>Previous</button>
      <button type="button" disabled=${page === pages} onClick=${() => change({ page: String(page + 1) })}>Next</button>
    </div>`}`;
}
