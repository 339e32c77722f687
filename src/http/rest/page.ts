/** The page /api: a manual that sends the requests which it describes. Nothing on it comes from other hosts. */
import { html } from "hono/html";
import { type Parameter, parametersOf } from "./open-api.ts";
import type { Operation } from "./operation.ts";

export async function pageOf(operations: readonly Operation[]): Promise<string> {
  const text = html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>cairn: keys over HTTP</title>
<link rel="stylesheet" href="api/page.css">
<script type="module" src="api/page.js"></script>
<main>
<h1>Keys over HTTP</h1>
<p>Each form sends its request to this member. The API is also described in <a href="openapi.json">openapi.json</a>.</p>
<p>With authentication, each request logs in as this user:</p>
<label>User<input id="user" autocomplete="off"></label>
<label>Password<input id="password" type="password" autocomplete="off"></label>
${operations.map(formOf)}
</main>
`;
  return `${await text}`;
}

function formOf(operation: Operation) {
  const { method, path, summary, body } = operation;
  return html`<details>
<summary><b>${method}</b> <code>${path}</code> ${summary}</summary>
<form data-method="${method}" data-path="${path}">
${parametersOf(operation).map(fieldOf)}
${body === undefined ? "" : html`<label>body<textarea name="body" rows="4"></textarea></label>`}
<button>Send</button> <button type="button" hidden>Stop</button>
<pre aria-live="polite"></pre>
</form>
</details>
`;
}

function fieldOf({ name, in: place, description = "", schema }: Parameter) {
  const input = html`<input name="${name}" data-place="${place}" placeholder="${schema.examples?.[0] ?? ""}">`;
  const options = (schema.type === "boolean" ? [""] : schema.enum)?.map(
    (value) => html`<option value="=${value}">${value || "yes"}</option>`,
  );
  const field =
    options &&
    html`<select name="${name}" data-place="choice"><option></option>${options}</select>`;
  return html`<label>${name}${field ?? input}<small>${description}</small></label>
`;
}

export const PAGE_SCRIPT = String.raw`const root = new URL("..", import.meta.url).pathname.slice(0, -1);
const encoded = (text) => encodeURIComponent(text).replaceAll("%2F", "/");
// Browsers take these parts out of a path.
const folders = /(?:^|\/)\.{1,2}(?:\/|$)/;

const [user, password] = document.querySelectorAll("#user, #password");
// Neither the password nor a response outlasts this page or a logout from the console.
new BroadcastChannel("cairn " + root + " ").onmessage = () => location.reload();
addEventListener("pagehide", () => document.body.replaceChildren());
addEventListener("pageshow", ({ persisted }) => persisted && location.reload());

async function logIn(signal) {
  if (user.value === "") return {};
  const body = JSON.stringify({ name: user.value, password: password.value });
  const response = await fetch(root + "/v3/auth/authenticate", { method: "POST", body, signal });
  const { token, message } = await response.json();
  if (!response.ok) throw new Error(message);
  return { "Grpc-Metadata-Token": token };
}

async function send(form, signal, show) {
  const headers = await logIn(signal);
  const query = [];
  let path = root + form.dataset.path;
  for (const { name, value, dataset } of form.querySelectorAll("input, select")) {
    if (dataset.place === "path" && folders.test(value)) {
      path = path.replace("{name}", "");
      query.push("name=" + encodeURIComponent(value));
    } else if (dataset.place === "path") path = path.replace("{name}", encoded(value));
    else if (value === "") continue;
    else if (dataset.place === "header") headers[name] = value;
    else query.push(name + (dataset.place === "choice" ? value : "=" + encodeURIComponent(value)));
  }
  if (query.length > 0) path += "?" + query.join("&");
  const { method } = form.dataset;
  const response = await fetch(path, { method, headers, signal, body: form.elements.body?.value });
  const tag = response.headers.get("etag");
  show(method + " " + path + "\n" + response.status + (tag === null ? "" : "  ETag: " + tag) + "\n\n");
  if (response.body === null) return;
  for await (const text of response.body.pipeThrough(new TextDecoderStream())) show(text);
}

for (const form of document.querySelectorAll("form")) {
  const [, stop] = form.querySelectorAll("button");
  const output = form.querySelector("pre");
  let running = new AbortController();
  stop.onclick = () => running.abort();
  form.onsubmit = async (event) => {
    event.preventDefault();
    running.abort();
    const own = new AbortController();
    running = own;
    output.textContent = "";
    stop.hidden = false;
    try {
      await send(form, own.signal, (text) => output.append(text));
    } catch (error) {
      if (!own.signal.aborted) output.append(String(error));
    }
    if (running === own) stop.hidden = true;
  };
}
`;

export const PAGE_STYLE = `:root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }
main { max-width: 56rem; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; }
details { border-top: 1px solid color-mix(in srgb, currentcolor 25%, transparent); padding: 0.5rem 0; }
summary { cursor: pointer; }
summary b { display: inline-block; width: 4.5rem; }
form { margin: 0.5rem 0 1rem 1rem; }
label { display: grid; grid-template-columns: 8rem minmax(8rem, 16rem) 1fr; }
label { align-items: start; gap: 0.25rem 1rem; margin: 0.5rem 0; }
label textarea { grid-column: 2 / -1; }
input, select, textarea, button, pre, code { font: 0.9rem ui-monospace, monospace; }
pre { overflow: auto; max-height: 24rem; white-space: pre-wrap; overflow-wrap: anywhere; }
@media (max-width: 40rem) { label { grid-template-columns: 1fr; } label textarea { grid-column: auto; } }
`;
