// Everything that a client or a probe can observe of a member. No request changes the result of another one.

import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { encodedPieces, METHODS } from "../../../../src/api/index.ts";

/** The result of a request that has no response when its signal aborts. */
export const WAITS = "waits";

const key = Buffer.from("key");
const UNKNOWN_ID = 7n;
const read = (serializable) => ({ success: [{ request_range: { key, serializable } }] });

/** Requests by their method and variant. All other methods get an empty request. */
const REQUESTS = {
  Range: { key },
  "Range(serializable)": { key, serializable: true },
  RangeStream: { key },
  "RangeStream(serializable)": { key, serializable: true },
  KeyHistory: { key },
  "KeyHistory(serializable)": { key, serializable: true },
  "RevisionAt(serializable)": { serializable: true },
  Put: { key },
  DeleteRange: { key },
  Txn: { success: [{ request_put: { key } }] },
  "Txn(read)": read(false),
  "Txn(serializable)": read(true),
  Compact: { revision: 2 ** 50 },
  Watch: { create_request: { key } },
  LeaseGrant: { TTL: 600 },
  "MemberList(linearizable)": { linearizable: true },
  Lock: { name: key, lease: UNKNOWN_ID },
  Campaign: { name: key, lease: UNKNOWN_ID },
};

/** Errors about the content of a request, which show that it has reached its service. */
const SERVICE_ERROR =
  /not found|not provided|must be provided|is empty|not enabled|does not exist|future revision|election: no leader|not given|^[35] /;

const PROBES = ["/livez", "/readyz", "/health", "/health?serializable=true", "/metrics"];
const STATE_METRIC =
  /^(etcd_server_(has_leader|is_learner)|cairn_(member_impaired|disk_full|database_corrupt|diverged_members)) .*/gm;

/** Returns the observations by their name. Each takes an abort signal, and resolves with its result as a text. */
export function observationsOf(ports) {
  const observations = { dial: (signal) => dial(ports.client, signal) };
  for (const [name, port] of Object.entries(ports)) observations[`${name}:tcp`] = () => open(port);
  const pages = { client: [...PROBES, "/status", "/kv/missing"], metrics: PROBES };
  for (const [name, paths] of Object.entries(pages)) {
    for (const path of paths)
      observations[`${name}:${path}`] = (signal) => get(ports[name], path, signal);
  }
  return observations;
}

/** Returns an observation for every method, for a member that takes gRPC connections. */
export function callsOf(port) {
  const calls = {};
  for (const name of [...METHODS.map((row) => row.name), ...Object.keys(REQUESTS)].sort()) {
    const { path, encodeRequest } = METHODS.find((row) => row.name === name.split("(")[0]);
    const message = Buffer.concat(encodedPieces(encodeRequest, REQUESTS[name] ?? {}));
    calls[name] = (signal) => call(port, { ":path": path }, message, signal);
    if (name !== "Put") continue;
    calls["Put(hasleader)"] = (signal) =>
      call(port, { ":path": path, hasleader: "true" }, message, signal);
  }
  const health = { ":path": "/grpc.health.v1.Health/Check" };
  calls.Health = (signal) => call(port, health, Buffer.alloc(0), signal);
  return calls;
}

function open(port) {
  const socket = connect(port, "127.0.0.1");
  return new Promise((resolve) => {
    socket.on("connect", () => resolve("open")).on("error", () => resolve("closed"));
  }).finally(() => socket.destroy());
}

async function get(port, path, signal) {
  try {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { signal, keepalive: false });
    const text = await response.text();
    return `${response.status} ${response.ok ? summary(path, text) : reasonOf(text)}`;
  } catch {
    return signal.aborted ? WAITS : "closed";
  }
}

function summary(path, text) {
  if (path === "/metrics") {
    const metrics = text.match(STATE_METRIC).sort().join(", ");
    // Without a leader, this gauge depends on the age of the member's own proposals.
    return metrics.replace(/cairn_member_impaired \d, (?=etcd_server_has_leader 0)/, "");
  }
  if (path !== "/status") return "ok";
  const status = JSON.parse(text);
  return Object.keys(status)
    .filter((name) => status[name] === true)
    .join(", ");
}

function reasonOf(text) {
  const failedChecks = text.match(/(?<=^\[-\]).*/gm);
  if (failedChecks !== null) return failedChecks.map(withoutDetails).join("; ");
  const { reason, error } = text.startsWith("{") ? JSON.parse(text) : { reason: text };
  return withoutDetails(reason ?? error);
}

/** Cuts a message before its first path, host, number or advice. */
function withoutDetails(message) {
  return message
    .replace(/(;|:? \S*[\d/]|: waiting for|(?<=disk space|replaced):| \().*/s, "")
    .trim();
}

function inSession(port, signal, use) {
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  return new Promise((resolve) => {
    signal.addEventListener("abort", () => resolve(WAITS));
    for (const event of ["error", "close"]) session.on(event, () => resolve("closed"));
    session.once("remoteSettings", () => session.destroyed || use(session, resolve));
  }).finally(() => session.destroy());
}

function dial(port, signal) {
  return inSession(port, signal, (_, resolve) => resolve("open"));
}

function call(port, headers, message, signal) {
  return inSession(port, signal, (session, resolve) => {
    const onStatus = ({ "grpc-status": code, "grpc-message": text = "" }) => {
      if (code === undefined) return;
      const status = `${code} ${withoutDetails(decodeURIComponent(text))}`;
      resolve(code === "0" || SERVICE_ERROR.test(status) ? "served" : status);
    };
    const envelope = Buffer.alloc(5);
    envelope.writeUInt32BE(message.length, 1);
    session
      .request({ ...headers, ":method": "POST", "content-type": "application/grpc" })
      .on("response", onStatus)
      .on("trailers", onStatus)
      .on("data", () => resolve("served"))
      .on("error", () => resolve("closed"))
      .end(Buffer.concat([envelope, message]));
  });
}
