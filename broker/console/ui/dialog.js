// SPDX-License-Identifier: Apache-2.0
// Every change goes through a dialog, which shows the equivalent command.
import { createContext } from "preact";
import { useContext, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { changeCount, query, toApiError } from "../lib/api.js";
import { usePoll } from "../lib/poll.js";
import { Store } from "../lib/store.js";
import { html } from "./html.js";
import { Command, ErrorNotice } from "./parts.js";

export const SessionContext = createContext(/** @type {Session | undefined} */ (undefined));
/** The open dialog. It is outside of the screens, so that refreshing them does not affect it. */
export const openDialog = new Store(/** @type {Content} */ (null));
/** The result of the latest change. */
export const toast = new Store({ text: "" });

/** @param {{topic?: string, group?: string, children: Content}} props */
export function Permissions({ topic, group, children }) {
  const { data } = usePoll(`session${query({ topic, group })}`, 10_000);
  return html`<${SessionContext.Provider} value=${data}>${children}<//>`;
}

/**
 * A button that opens a dialog. It is hidden where the change would be refused anyway.
 * `needs` is "administrator", or an operation on the resource of the enclosing Permissions.
 * @param {{label: string, dialog: () => Content, needs?: string, kind?: string, name?: string}} props
 */
export function Action({ label, dialog, needs, kind, name }) {
  const session = useContext(SessionContext);
  const isOffered = session?.access === "all" || (session?.access === "records" && needs === "write");
  const isAllowed = isOffered
    && (needs === "administrator" ? session.administrator : !needs || session.operations?.includes(needs));

  return isAllowed && html`<button type="button" class=${kind} aria-label=${name && `${label} ${name}`}
    onClick=${() => openDialog.set(dialog())}>${label}</button>`;
}

/**
 * @param {object} props
 * @param {string} props.title
 * @param {string} props.submit the label of the button
 * @param {string} props.command
 * @param {() => Promise<string>} props.run makes the change, and returns what to tell the user
 * @param {boolean} [props.isDangerous]
 * @param {boolean} [props.isDisabled]
 * @param {Content} props.children
 */
export function Dialog({ title, submit, command, run, isDangerous, isDisabled, children }) {
  const element = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const [error, setError] = useState(/** @type {import("../lib/api.js").ApiError | undefined} */ (undefined));
  const [isBusy, setBusy] = useState(false);
  const id = useId();

  useLayoutEffect(() => element.current?.showModal(), []);

  /** @param {Event} event */
  async function onSubmit(event) {
    event.preventDefault();
    if (isBusy || isDisabled) return;
    setBusy(true);
    setError(undefined);
    try {
      toast.set({ text: await run() });
      element.current?.close();
    } catch (thrown) {
      // The user may have closed the dialog meanwhile.
      if (!element.current?.open) toast.set({ text: `${title} failed: ${toApiError(thrown).message}` });
      setError(toApiError(thrown));
    }
    setBusy(false);
    changeCount.set(changeCount.value + 1);
  }

  return html`<dialog ref=${element} aria-labelledby=${id} onClose=${() => openDialog.set(null)}>
    <form onSubmit=${onSubmit}>
      <h2 id=${id}>${title}</h2>
      ${children}
      <div class="field"><span class="label">The same in a terminal</span><${Command} text=${command} /></div>
      <${ErrorNotice} error=${error} />
      <footer>
        <button type="button" onClick=${() => element.current?.close()}>Close</button>
        <button class=${isDangerous ? "danger" : "primary"} disabled=${isDisabled} aria-busy=${isBusy}>${submit}</button>
      </footer>
    </form>
  </dialog>`;
}
