// SPDX-License-Identifier: Apache-2.0
// The address holds the view and its filters: #/topics/orders/records?from=oldest
import { query } from "./api.js";
import { Store, useStore } from "./store.js";

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function readAddress() {
  const [, pathname = "", search = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return {
    pathname,
    segments: pathname.split("/").map(decode),
    /** @type {Record<string, string | undefined>} */
    parameters: Object.fromEntries(new URLSearchParams(search)),
  };
}

const route = new Store(readAddress());
addEventListener("hashchange", () => route.set(readAddress()));

export function useRoute() {
  return useStore(route);
}

/** @param {...string} segments */
export function link(...segments) {
  return `#/${segments.map(encodeURIComponent).join("/")}`;
}

/**
 * Changes the address without adding to the browser's history.
 * @param {Record<string, string | undefined>} changes an empty value removes the parameter
 */
export function setParameters(changes) {
  history.replaceState(null, "", `#/${route.value.pathname}${query({ ...route.value.parameters, ...changes })}`);
  route.set(readAddress());
}
