/**
 * Sends one small serializable read after another and records how long each waits. It runs in a
 * process of its own, so that receiving a large response elsewhere does not delay it.
 *
 * `bun probe.ts PORT PID` prints "ready", and the longest waits as JSON once its input is closed.
 */
import { openSync, readSync } from "node:fs";
import { connect } from "node:http2";
import { setPriority } from "node:os";
import { encodeRangeRequest } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { call, message } from "./grpc-call.ts";

const WARM_UP_READS = 300;
const [port, pid] = process.argv.slice(2);
const session = connect(`http://127.0.0.1:${port}`).on("error", () => {});
const request = message(encodeRangeRequest, { key: utf8("probe"), serializable: true });
const schedstat = openSync(`/proc/${pid}/task/${pid}/schedstat`, "r");
const buffer = Buffer.alloc(64);

/** Returns the CPU time of the member's main thread. */
function cpuMs(): number {
  return Number.parseInt(buffer.latin1Slice(0, readSync(schedstat, buffer, 0, 64, 0)), 10) / 1e6;
}

try {
  // Time in which the probe itself waits for a core would count against the member.
  setPriority(-15);
} catch {
  // Only root may raise its priority.
}
for (let i = 0; i < WARM_UP_READS; i++) await call(session, "KV/Range", request);
const longest = { cpuMs: 0, wallMs: 0 };
/** Start of the read that is waiting, or null. */
let sentMs: number | null = null;
void Bun.stdin.text().then(() => {
  if (sentMs !== null) longest.wallMs = Math.max(longest.wallMs, performance.now() - sentMs);
  console.log(JSON.stringify(longest));
  process.exit(0);
});
console.log("ready");
try {
  for (;;) {
    const cpuBefore = cpuMs();
    sentMs = performance.now();
    const { error } = await call(session, "KV/Range", request);
    const wallMs = performance.now() - sentMs;
    longest.wallMs = Math.max(longest.wallMs, wallMs);
    sentMs = null;
    if (error !== null) break;
    // The kernel updates the CPU time of a running thread only at each tick, so the difference may
    // include a tick from before the read. One thread cannot use more CPU time than has passed.
    longest.cpuMs = Math.max(longest.cpuMs, Math.min(wallMs, cpuMs() - cpuBefore));
    await Bun.sleep(1);
  }
} catch {
  // The member has exited, which the caller notices by itself.
}
