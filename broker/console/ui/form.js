// SPDX-License-Identifier: Apache-2.0
// Inputs, whose values live in a form's state or in the address.
import { useId, useState } from "preact/hooks";
import { setParameters, useRoute } from "../lib/route.js";
import { html } from "./html.js";

/** @typedef {{value: string, onValue: (value: string) => void}} Binding */

/**
 * The values, and a function that gives a Field the binding to one of them.
 * @template {Record<string, string>} Values
 * @param {Values} initial
 * @returns {[Values, (name: keyof Values) => Binding]}
 */
export function useForm(initial) {
  const [values, setValues] = useState(initial);
  return [values, (name) => ({ value: values[name], onValue: (value) => setValues((old) => ({ ...old, [name]: value })) })];
}

/**
 * The binding to a parameter of the address. Changing it returns to the first page.
 * @param {string} name
 * @returns {Binding}
 */
export function useParameter(name, fallback = "") {
  const value = useRoute().parameters[name] ?? fallback;
  return { value, onValue: (changed) => setParameters({ [name]: changed === fallback ? "" : changed, page: "" }) };
}

/**
 * An input; with `options` a select, with `rows` a textarea. Other props become its attributes.
 * @param {Binding & {label: string, help?: Content, options?: (string | string[])[], rows?: number}} props
 */
export function Field({ label, help, options, value, onValue, ...attributes }) {
  const id = useId();
  const onInput = (/** @type {Event & {currentTarget: HTMLInputElement}} */ event) => onValue(event.currentTarget.value);
  const common = { id, value, onInput, "aria-describedby": help ? `${id}-help` : undefined };
  const choices = options?.map((option) => typeof option === "string" ? [option, option] : option);

  return html`<div class="field">
    <label for=${id}>${label}</label>
    ${choices
      ? html`<select ...${common} ...${attributes}>
          ${choices.map(([choice, text]) => html`<option value=${choice}>${text}</option>`)}
        </select>`
      : html`<${attributes.rows ? "textarea" : "input"} autocomplete="off" autocapitalize="off" spellcheck=${false}
        ...${common} ...${attributes} />`}
    ${help && html`<small id="${id}-help">${help}</small>`}
  </div>`;
}

/** @param {Binding & {label: string}} props the value is "1" or empty */
export function Checkbox({ label, value, onValue }) {
  return html`<label class="checkbox">
    <input type="checkbox" checked=${value !== ""} onChange=${() => onValue(value ? "" : "1")} />${label}
  </label>`;
}

/** @param {{label: string}} props the input of the parameter `filter` */
export function Filter({ label }) {
  const { value, onValue } = useParameter("filter");
  const onInput = (/** @type {Event & {currentTarget: HTMLInputElement}} */ event) => onValue(event.currentTarget.value);
  return html`<input type="search" class="filter" aria-label=${label} placeholder="${label} ( / )" spellcheck=${false}
    autocapitalize="off" value=${value} onInput=${onInput} />`;
}

/**
 * The rows whose text has all words of the parameter `filter`.
 * @template Row
 * @param {Row[]} rows
 * @param {(row: Row) => string} textOf
 */
export function useFiltered(rows, textOf) {
  const words = useParameter("filter").value.toLowerCase().split(" ").filter(Boolean);
  return words.length === 0 ? rows : rows.filter((row) => {
    const text = textOf(row).toLowerCase();
    return words.every((word) => text.includes(word));
  });
}
