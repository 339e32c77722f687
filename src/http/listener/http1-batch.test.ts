import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { dirname, join } from "node:path";
import * as tls from "node:tls";
import { CertificateDirectory, makeAuthority } from "../../../test/support/certificates.ts";
import { startFixture } from "../../../test/support/grpc-fixture.ts";
import { until } from "../../../test/support/until.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { Http1Batch } from "./http1-batch.ts";

const cleanups = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const get = (path) => `GET ${path} HTTP/1.1\r\nhost: a\r\n\r\n`;
const put = (path) => `PUT ${path} HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n\r\nx`;

/** Starts a TLS listener that logs when a request begins, and when it takes effect after its body. */
async function start() {
  const directory = new CertificateDirectory();
  cleanups.push(() => directory.remove());
  const { cert, key } = await (await makeAuthority()).issue("localhost");
  const files = { certFile: directory.write("cert", cert), keyFile: directory.write("key", key) };
  const log = [];
  const fetch = async (request, { target }) => {
    log.push(`begin ${target}`);
    await request.body?.getReader().read();
    if (request.body !== null) await Promise.resolve();
    if (target === "/slow") for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
    log.push(`${request.signal.aborted ? "abort" : "apply"} ${target}`);
    return sizedResponse("ok", 200, {});
  };
  // A unix socket delivers the bytes during the write, so they arrive in the same turn on any machine.
  const path = join(dirname(files.certFile), "socket");
  const { listener } = await startFixture({}, { url: `unixs://${path}`, tls: files, fetch });
  cleanups.push(() => listener.stop(0));
  const connect = async () => {
    const socket = tls.connect({ path, rejectUnauthorized: false });
    cleanups.push(() => socket.destroy());
    await once(socket, "secureConnect");
    return socket;
  };
  const reused = async () => {
    const socket = await connect();
    socket.write(get("/first"));
    await once(socket, "data");
    log.length = 0;
    return socket;
  };
  return { log, connect, reused };
}

test("requests start in order when 32 are waiting, and at the end of the turn", () => {
  const clock = new SimClock();
  const batch = new Http1Batch(clock);
  const all = Array.from({ length: 70 }, (_, at) => at);
  const started = [];
  for (const at of all) batch.add(() => started.push(at));
  expect(started).toEqual(all.slice(0, 64));
  clock.advance(0);
  expect(started).toEqual(all);
});

test("requests that arrive in one turn pass through their stages together", async () => {
  const { log, reused } = await start();
  const sockets = [await reused(), await reused()];
  for (const socket of sockets) socket.write(get("/a"));
  await until(() => log.length === 4);
  expect(log).toEqual(["begin /a", "begin /a", "apply /a", "apply /a"]);
});

test("pipelined writes keep their order, although the client leaves in the same read", async () => {
  const { log, reused } = await start();
  (await reused()).end(put("/a") + get("/b") + put("/c") + put("/d"));
  await until(() => log.some((line) => /(apply|abort) \/d/.test(line)));
  expect(log.filter((line) => !line.endsWith("/b"))).toEqual(
    ["/a", "/c", "/d"].flatMap((path) => [`begin ${path}`, `apply ${path}`]),
  );
});

test("a client that closes its side with its only request gets the response", async () => {
  const { connect, reused } = await start();
  await reused();
  const socket = await connect();
  let received = "";
  socket.on("data", (chunk) => (received += chunk)).end(get("/a"));
  await once(socket, "close");
  expect(received).toEndWith("ok");
});

test("only consecutive GETs of a pipeline run together", async () => {
  const { log, reused } = await start();
  (await reused()).write(get("/a") + get("/slow") + get("/b") + put("/slow") + get("/c"));
  await until(() => log.length === 10);
  expect(log.slice(2)).toEqual([
    ...["begin /slow", "begin /b", "apply /b", "apply /slow"],
    ...["begin /slow", "apply /slow", "begin /c", "apply /c"],
  ]);
});
