// SPDX-License-Identifier: Apache-2.0
// Keeps a screen's data current.
import { useLayoutEffect, useState } from "preact/hooks";
import { changeCount, get, sleep, toApiError } from "./api.js";
import { useStore } from "./store.js";

const POLL_MS = 2000;
/** The pause between polls, as a multiple of the duration of the last request. */
const IDLE_FACTOR = 20;
const IDLE_MS_MAX = 6000;

/**
 * @template T
 * @typedef {object} Polled
 * @property {T} [data] the latest response; it stays during a temporary error
 * @property {T} [previous] the one before it
 * @property {import("./api.js").ApiError} [error]
 */

/**
 * Repeats a GET while the tab is visible, and after each change. A refusal by ACLs is not
 * repeated, as each one is a line of the audit log.
 * @param {string | null} target null: nothing is asked
 * @returns {Polled<any>}
 */
export function usePoll(target, intervalMs = POLL_MS) {
  const [state, setState] = useState(/** @type {Polled<any> & {target?: string}} */ ({}));
  const changes = useStore(changeCount);

  useLayoutEffect(() => {
    if (target === null) return undefined;
    const controller = new AbortController();
    const { signal } = controller;

    (async () => {
      for (let round = 0; !signal.aborted; round++) {
        const startedMs = performance.now();
        try {
          const data = await get(target, signal);
          setState((old) => ({ target, data, previous: old.target === target ? old.data : undefined }));
        } catch (thrown) {
          if (signal.aborted) return;
          const error = toApiError(thrown);
          setState((old) => ({ target, error, data: error.isTemporary && old.target === target ? old.data : undefined }));
          if (error.status === 403) return;
        }
        const idleMs = Math.max(intervalMs, Math.min(IDLE_FACTOR * (performance.now() - startedMs), IDLE_MS_MAX));
        await sleep(round === 0 ? idleMs / 2 : idleMs, signal); // rates need a second response
        while (document.hidden && !signal.aborted) await sleep(250, signal);
      }
    })();
    return () => controller.abort();
  }, [target, intervalMs, changes]);
  return state.target === target ? state : {};
}
