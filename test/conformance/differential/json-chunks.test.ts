// The framing of the JSON gateway's responses. Several clients parse each HTTP/1.1 chunk as one
// document, so equal bodies are not enough.

import { ChunkedResponse } from "../../support/http-chunks.ts";
import { until } from "../../support/until.ts";
import { type Cases, differentialArea } from "./harness.ts";
import { withoutAddedField } from "./http-client.ts";
import type { Side } from "./side.ts";

const post = (side: Side, path: string, body: object) =>
  new ChunkedResponse(side.member.ports.client, path, body);
const rangeOf = (side: Side) => ({ key: btoa(side.key("")), range_end: btoa(side.key("~")) });
const put = (side: Side, name: string, bytes: number) =>
  side.quiet("KV", "Put", { key: side.key(name), value: "v".repeat(bytes) });
const framingOf = ({ head }: ChunkedResponse) => /content-length|chunked/.exec(head)?.[0] ?? "none";

async function noteUnary(side: Side, path: string, body: object): Promise<void> {
  const response = await post(side, path, body).finished();
  const fields = response
    .messages()
    .map((message) => Object.keys(JSON.parse(JSON.stringify(message, withoutAddedField))).sort());
  side.note(path, null, { framing: framingOf(response), fields });
}

async function openWatch(side: Side, options: object = {}): Promise<ChunkedResponse> {
  const watch = post(side, "/v3/watch", { create_request: { ...rangeOf(side), ...options } });
  await until(() => watch.chunks.length > 0);
  return watch;
}

/** Notes the sizes of the values. How events are grouped into messages depends on timing. */
async function noteEvents(side: Side, watch: ChunkedResponse, count: number): Promise<void> {
  const events = () => watch.messages().flatMap(({ result }) => result.events ?? []);
  await until(() => events().length >= count);
  watch.socket.destroy();
  const sizes = events().map(({ kv, prev_kv }) => atob((prev_kv ?? kv).value).length);
  side.note("watch", null, { framing: framingOf(watch), sizes });
}

const cases: Cases = {
  "unary responses and errors": async (side) => {
    for (const bytes of [1, 1000, 2000, 40_000, 60_000, 1_400_000]) {
      await put(side, "a", bytes);
      await noteUnary(side, "/v3/kv/range", rangeOf(side));
    }
    await noteUnary(side, "/v3/kv/range", { ...rangeOf(side), revision: 1e9 });
  },
  "a range of many keys": async (side) => {
    await Promise.all(Array.from({ length: 1000 }, (_, index) => put(side, `${index}`, 10)));
    await noteUnary(side, "/v3/kv/range", rangeOf(side));
  },
  "large events, live and from history": async (side) => {
    const watch = await openWatch(side);
    const sizes = [1, 60_000, 1, 1_400_000, 1];
    for (const bytes of sizes) await put(side, "a", bytes);
    await noteEvents(side, watch, sizes.length);
    await noteEvents(side, await openWatch(side, { start_revision: side.base + 1 }), sizes.length);
  },
  "concurrent writers and a watcher that reads late": async (side) => {
    const watches = [await openWatch(side), await openWatch(side)];
    watches[1].socket.pause();
    await Promise.all(Array.from({ length: 400 }, (_, index) => put(side, `${index}`, 20_000)));
    watches[1].socket.resume();
    for (const watch of watches) await noteEvents(side, watch, 400);
  },
  "one revision of several megabytes": async (side) => {
    await Promise.all(Array.from({ length: 600 }, (_, index) => put(side, `${index}`, 10_000)));
    const watch = await openWatch(side, { prev_kv: true });
    await side.quiet("KV", "DeleteRange", { key: side.key(""), range_end: side.key("~") });
    await noteEvents(side, watch, 600);
    side.note("messages", null, watch.messages().length);
  },
};

differentialArea("json-chunks", cases);
