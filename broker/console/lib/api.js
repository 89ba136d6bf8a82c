// SPDX-License-Identifier: Apache-2.0
// Requests to the HTTP API of the broker that served the page.
import { Store } from "./store.js";

const READ_TIMEOUT_MS = 15_000;
const CHANGE_TIMEOUT_MS = 45_000;
/** This request waits for nothing, so it shows soon that a broker hangs. */
const SESSION_TIMEOUT_MS = 4000;
/** @type {[RegExp, string][]} The operation and resource that a GET needs; $1 is a topic. */
const PERMISSIONS = [
  [/^(problems|brokers|stats\/brokers|users|acls|mqtt).*/s, "describe cluster"],
  [/^events.*/s, "describe-configs cluster"],
  [/^topics\/([\w.-]+)\/settings$/, "describe-configs topic:$1"],
  [/^topics\/([\w.-]+)\/records.*/s, "read topic:$1"],
];
/** What a reverse proxy answers in place of the broker. */
const PROXY_FAILURES = [502, 503, 504];
const URL_TOO_LONG = 414;
const CREDENTIALS = "leat.authorization";

/** When the broker stopped answering; 0 while it answers. */
export const offlineSince = new Store(0);
/** Whether the broker has refused the credentials, or their absence. */
export const needsLogin = new Store(false);
/** Counts changes made in this tab, so that the screens are refreshed. */
export const changeCount = new Store(0);

export class ApiError extends Error {
  /**
   * @param {number} status 0: there was no response
   * @param {string} message
   */
  constructor(status, message, hint = "", code = "") {
    super(message);
    this.status = status;
    this.hint = hint;
    this.code = code;
  }

  get isTemporary() {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }
}

/** @param {unknown} error */
export function toApiError(error) {
  return error instanceof ApiError ? error : new ApiError(400, error instanceof Error ? error.message : String(error));
}

export function hasCredentials() {
  return sessionStorage.getItem(CREDENTIALS) !== null;
}

/** @param {string | null} authorization the header's value; it is kept until the tab is closed */
export function setCredentials(authorization) {
  if (authorization === null) sessionStorage.removeItem(CREDENTIALS);
  else sessionStorage.setItem(CREDENTIALS, authorization);
}

/**
 * A template tag that percent-encodes its values.
 * @param {TemplateStringsArray} texts
 * @param {...(string | number)} values
 */
export function path(texts, ...values) {
  return String.raw({ raw: texts }, ...values.map(encodeURIComponent));
}

/**
 * Empty values are left out.
 * @param {Record<string, string | number | boolean | Uint8Array | null | undefined>} parameters
 */
export function query(parameters) {
  const given = Object.entries(parameters).filter(([, value]) => (value ?? "") !== "").map(([name, value]) =>
    value instanceof Uint8Array ? `${name}=${Array.from(value, (byte) => `%${byte.toString(16).padStart(2, "0")}`).join("")}`
      : String(new URLSearchParams({ [name]: String(value) })));
  return given.length > 0 ? `?${given.join("&")}` : "";
}

/** @param {string} method */
function noteOffline(method) {
  offlineSince.set(offlineSince.value || Date.now());
  return new ApiError(0, "the broker does not answer",
    method === "GET" ? "" : "the change may have been made: check before you repeat it");
}

/**
 * Throws an ApiError, or the reason of an aborted `signal`.
 * @param {string} method
 * @param {string} target below v1/
 * @param {{body?: unknown, type?: string, signal?: AbortSignal}} options
 * @returns {Promise<any>}
 */
async function request(method, target, { body, type = "application/json", signal }) {
  // With X-Requested-With the browser does not show its own login prompt.
  const headers = new Headers({ "X-Requested-With": "fetch" });
  const authorization = sessionStorage.getItem(CREDENTIALS);
  const timeout = AbortSignal.timeout(
    method !== "GET" ? CHANGE_TIMEOUT_MS : target === "session" ? SESSION_TIMEOUT_MS : READ_TIMEOUT_MS);
  let response, text;

  if (/(^|\/)\.\.?($|\/)/.test(target.replace(/\?.*/s, ""))) {
    throw new ApiError(400, "a browser cannot send a name that is one or two dots", "use the command instead");
  }
  if (authorization !== null) headers.set("Authorization", authorization);
  if (body !== undefined) headers.set("Content-Type", type);
  try {
    response = await fetch(`v1/${target}`, {
      method, headers, body: JSON.stringify(body), signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    text = await response.text();
  } catch {
    signal?.throwIfAborted();
    throw noteOffline(method);
  }
  const answer = text !== "" && response.headers.get("Content-Type")?.includes("json") ? JSON.parse(text) : null;
  if (!answer?.error && PROXY_FAILURES.includes(response.status)) throw noteOffline(method);
  offlineSince.set(0);
  if (response.status === 401) needsLogin.set(true);
  if (!answer?.error && response.status === URL_TOO_LONG) {
    throw new ApiError(URL_TOO_LONG, "a proxy has refused the length of the request's URL",
      "choose one partition, or let the proxy accept 32 KiB");
  }
  const permission = PERMISSIONS.find(([pattern]) => pattern.test(target));
  if (method === "GET" && permission && answer?.error?.endsWith("AUTHORIZATION_FAILED")) {
    throw new ApiError(403, "your user may not see this",
      `an administrator allows it with 'leat acl add USER ${target.replace(...permission)}'`, answer.error);
  }
  if (!response.ok) {
    throw new ApiError(response.status, answer?.message ?? `HTTP status ${response.status}`, answer?.hint, answer?.error);
  }
  return answer;
}

/**
 * @param {string} target
 * @param {AbortSignal} [signal]
 */
export function get(target, signal) {
  return request("GET", target, { signal });
}

/**
 * @param {"POST" | "PATCH" | "DELETE"} method
 * @param {string} target
 * @param {unknown} [body]
 * @param {string} [type]
 */
export function send(method, target, body, type) {
  return request(method, target, { body, type });
}

/**
 * Ends early when `signal` is aborted.
 * @param {number} ms
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export function sleep(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", end);
  });
}
