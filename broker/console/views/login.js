// SPDX-License-Identifier: Apache-2.0
import { useState } from "preact/hooks";
import { ApiError, get, setCredentials, toApiError } from "../lib/api.js";
import { Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";
import { ErrorNotice } from "../ui/parts.js";

/**
 * @param {string} user
 * @param {string} password
 */
function basicAuthorization(user, password) {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}

export function LoginPage() {
  const [form, bind] = useForm({ user: "", password: "", token: "" });
  const [usesToken, setUsesToken] = useState(false);
  const [error, setError] = useState(/** @type {import("../lib/api.js").ApiError | undefined} */ (undefined));

  /** @param {Event} event */
  async function onSubmit(event) {
    event.preventDefault();
    if (!usesToken && form.user.includes(":")) {
      setError(new ApiError(400, "HTTP's login cannot carry a user name with a colon (RFC 7617)",
        "log in with an OAuth token, or as a user without a colon"));
      return;
    }
    setCredentials(usesToken ? `Bearer ${form.token.trim()}` : basicAuthorization(form.user, form.password));
    try {
      await get("session");
      location.reload(); // nothing of an earlier user stays in memory
    } catch (thrown) {
      const refusal = toApiError(thrown);
      if (refusal.status === 401) refusal.hint = "";
      setCredentials(null);
      setError(refusal);
    }
  }

  return html`<main class="centered"><form class="card login" onSubmit=${onSubmit}>
    <h1><img src="console/icon.svg" alt="" width="30" height="30" />Log in to Leat</h1>
    ${usesToken
      ? html`<${Field} label="Token" rows=${4} required ...${bind("token")} />`
      : html`<${Field} label="User" required autofocus autocomplete="username" ...${bind("user")} />
        <${Field} label="Password" type="password" required autocomplete="current-password" ...${bind("password")} />`}
    <${ErrorNotice} error=${error} />
    <button class="primary">Log in</button>
    <button type="button" class="quiet" onClick=${() => setUsesToken(!usesToken)}>
      ${usesToken ? "Use a password" : "Use an OAuth token"}
    </button>
  </form></main>`;
}
