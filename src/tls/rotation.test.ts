// Certificates that change, are revoked or expire while connections are open.

import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import * as http2 from "node:http2";
import { makeAuthority } from "../../test/support/certificates.ts";
import { envelope, rangeMessage, rawCall } from "../../test/support/grpc-fixture.ts";
import { WAIT_MS } from "../../test/support/limits.ts";
import { needs } from "../../test/support/marks.ts";
import { until } from "../../test/support/until.ts";
import { EndedConnections } from "../http/index.ts";
import { BunClock } from "../io/bun/index.ts";
import { type LogFields, silentLogger } from "../io/index.ts";
import { RecordingLogger } from "../io/testing/recording-logger.ts";
import { SteppedClock } from "../io/testing/stepped-clock.ts";
import { dialWith } from "../peer/connection/dial.ts";
import { fetchPeerPage } from "../peer/index.ts";
import { CertificateReload, dialingTls } from "./index.ts";
import { RANGE, useTlsServers } from "./testing/tls-servers.ts";

const servers = useTlsServers();
const { directory, cleanups } = servers;
const DAY_MS = 24 * 3600 * 1000;

/** Advances the clock by a second, the interval at which files are checked, until the condition holds. */
function advanceUntil(clock, condition) {
  return until(() => {
    clock.advance(1000);
    return condition();
  });
}

/** An open connection that has been served. */
async function connect(port: number, identity = servers.client) {
  const session = http2.connect(`https://localhost:${port}`, {
    createConnection: () => servers.connect(port, { ALPNProtocols: ["h2"], ...identity }),
  });
  cleanups.push(() => session.destroy());
  const seen = { isTold: false, isClosed: false };
  session.on("error", () => {});
  session.on("goaway", () => {
    seen.isTold = true;
  });
  session.on("close", () => {
    seen.isClosed = true;
  });
  expect((await rawCall(session, RANGE, [envelope(rangeMessage("k"))])).code).toBe("0");
  return seen;
}

test("a certificate that is revoked ends its open connections, and no others", async () => {
  const { authority, client } = servers;
  const crlFile = directory.write("open.crl", await authority.revoke(["77"]));
  const ended = new EndedConnections();
  const files = { ...servers.files, trustedCaFile: servers.ca, crlFile };
  const clock = new SteppedClock();
  const { port } = await servers.start(files, { clock, ended });
  const [alice, bob] = [await connect(port), await connect(port, await authority.issue("bob"))];
  directory.write("open.crl", await authority.revoke(["77", client.serialNumber]));
  await advanceUntil(clock, () => alice.isClosed);
  expect(bob.isClosed).toBe(false);
  expect(ended.counts.with("certificate_revoked").value).toBe(1);
});

test("a revocation takes effect while a new certificate lacks its key", async () => {
  const { authority, client } = servers;
  const crlFile = directory.write("waiting.crl", await authority.revoke(["77"]));
  const certFile = directory.write("waiting.crt", readFileSync(servers.files.certFile, "utf8"));
  const files = { ...servers.files, certFile, trustedCaFile: servers.ca, crlFile };
  const clock = new SteppedClock();
  const { port } = await servers.start(files, { clock });
  const reload = new CertificateReload(files, new BunClock(), silentLogger);
  const alice = await connect(port);
  directory.write("waiting.crt", (await authority.issue("localhost")).cert);
  directory.write("waiting.crl", await authority.revoke(["77", client.serialNumber]));
  await advanceUntil(clock, () => alice.isClosed);
  await connect(port, await authority.issue("bob"));
  reload.check();
  expect(reload.hasUnusableFiles).toBe(true);
});

test.each([
  ["client", true],
  ["peer", false],
] as const)("a certificate of a %s that expires ends its connections: %p", async (side, ends) => {
  const clock = new SteppedClock();
  const ended = new EndedConnections();
  const files = { ...servers.files, side, trustedCaFile: servers.ca };
  const { port } = await servers.start(files, { clock, ended, certificateCheckMs: 20 });
  const notAfter = new Date(Date.now() + 10 * DAY_MS);
  const short = await servers.authority.issue("short", { notAfter });
  const [open, other] = [await connect(port, short), await connect(port)];
  clock.wallOffsetMs += 20 * DAY_MS;
  clock.advance(20);
  if (ends) await until(() => open.isTold);
  clock.advance(20);
  // The server has checked twice. This call takes longer than a close would take to arrive.
  expect(await servers.call(port, servers.client)).toBe("served");
  if (ends) await until(() => open.isClosed);
  expect([open.isClosed, other.isClosed]).toEqual([ends, false]);
  expect(await servers.call(port, short)).toBe("refused");
});

test("two authorities are trusted while one takes the place of the other", async () => {
  const next = await makeAuthority("next");
  const trustedCaFile = directory.write("both.pem", servers.authority.cert);
  const clock = new SteppedClock();
  const { port } = await servers.start({ ...servers.files, trustedCaFile }, { clock });
  const carol = await next.issue("carol");
  expect(await servers.call(port, carol)).toBe("refused");
  directory.write("both.pem", `${servers.authority.cert}\n${next.cert}\n`);
  const become = (outcome: string, identity = carol) =>
    advanceUntil(clock, async () => (await servers.call(port, identity)) === outcome);
  await become("served");
  expect(await servers.call(port, servers.client)).toBe("served");
  directory.write("both.pem", next.cert);
  await become("refused", servers.client);
  expect(await servers.call(port, carol)).toBe("served");
});

test("a CA that is removed ends its open connections, and no others", async () => {
  const next = await makeAuthority("next");
  const below = await next.delegate("below");
  const leaf = await below.issue("carol");
  const trustedCaFile = directory.write("open.pem", `${servers.authority.cert}\n${next.cert}\n`);
  const [clock, ended] = [new SteppedClock(), new EndedConnections()];
  const files = { ...servers.files, trustedCaFile };
  const { port } = await servers.start(files, { clock, ended, certificateCheckMs: 20 });
  const alice = await connect(port);
  const carol = await connect(port, { ...leaf, cert: `${leaf.cert}\n${below.cert}` });
  directory.write("open.pem", next.cert);
  await advanceUntil(clock, () => alice.isClosed);
  expect([carol.isClosed, ended.counts.with("certificate_untrusted").value]).toEqual([false, 1]);
});

test("an outgoing connection ends only when its CA is missing from a settled file", async () => {
  const other = await makeAuthority("other");
  const below = await servers.authority.delegate("below");
  const leaf = await below.issue("server");
  const chained = servers.write("chained", { ...leaf, cert: `${leaf.cert}\n${below.cert}` });
  const { port } = await servers.start(chained);
  const both = `${other.cert}\n${servers.authority.cert}\n`;
  const files = { ...servers.files, trustedCaFile: directory.write("dial.pem", both) };
  const clock = new SteppedClock();
  const certificates = new CertificateReload(files, clock, silentLogger);
  const socket = await dial(certificates, port);
  const isClosedBy = async (content, laterMs = 3000) => {
    directory.write("dial.pem", content);
    certificates.check();
    clock.stand(laterMs);
    await certificates.trusted.check();
    return socket.destroyed;
  };
  expect(await isClosedBy(other.cert, 0)).toBe(false);
  expect(await isClosedBy(both.slice(0, -100))).toBe(false);
  expect(await isClosedBy("")).toBe(false);
  expect(await isClosedBy(servers.authority.cert)).toBe(false);
  expect(await isClosedBy(`${below.cert}\n\n`)).toBe(false);
  // This CA has the same name, but another key.
  expect(await isClosedBy((await makeAuthority()).cert)).toBe(true);
});

/** Dials a server, and returns the socket or the failure. */
async function dial(certificates, port) {
  const outcome = await new Promise((resolve) =>
    dialWith(certificates)(`https://localhost:${port}`, WAIT_MS, resolve),
  );
  cleanups.push(() => outcome.destroy?.());
  return outcome;
}

test.each(["leaf", "intermediate"])(
  "a revoked %s certificate closes outgoing connections and prevents new ones",
  async (kind) => {
    const below = await servers.authority.delegate("below");
    const leaf = await below.issue("server");
    const chained = servers.write("revoked", { ...leaf, cert: `${leaf.cert}\n${below.cert}` });
    const [{ port }, other] = [await servers.start(chained), await servers.start(servers.files)];
    const crlFile = directory.write("dial.crl", await below.revoke(["77"]));
    const files = { ...servers.files, trustedCaFile: servers.ca, crlFile };
    const [strict, lenient] = [false, true].map(
      (keepsOpenConnections) =>
        new CertificateReload({ ...files, keepsOpenConnections }, new BunClock(), silentLogger),
    );
    const sockets = [
      await dial(strict, port),
      await dial(strict, other.port),
      await dial(lenient, port),
    ];
    const { serialNumber } = kind === "leaf" ? leaf : new X509Certificate(below.cert);
    const issuer = kind === "leaf" ? below : servers.authority;
    directory.write("dial.crl", await issuer.revoke(["77", serialNumber]));
    strict.check();
    lenient.check();
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false, false]);
    const error = `transport: certificate serial ${serialNumber.toLowerCase()} revoked`;
    expect([(await dial(strict, port)).reason, (await dial(lenient, port)).reason]).toEqual([
      error,
      error,
    ]);
    expect(await fetchPeerPage(`https://localhost:${port}`, "/members", files, WAIT_MS)).toEqual({
      error,
    });
  },
);

test("the list of another CA does not revoke a certificate that only serves, as in etcd", async () => {
  const leaf = await servers.authority.issue("server", { purposes: ["serverAuth"] });
  const { port } = await servers.start(servers.write("serving", leaf));
  const dialWithListOf = async (issuer) => {
    const crlFile = directory.write("serving.crl", await issuer.revoke([leaf.serialNumber]));
    return dial(dialingTls({ ...servers.files, trustedCaFile: servers.ca, crlFile }), port);
  };
  expect((await dialWithListOf(await makeAuthority("other"))).destroyed).toBe(false);
  expect((await dialWithListOf(servers.authority)).reason).toEndWith("revoked");
});

test.each(["client", "peer"])(
  "a %s revocation list without a CA causes a warning",
  async (side) => {
    const crlFile = directory.write("idle.crl", await servers.authority.revoke(["77"]));
    const files = { ...servers.files, side, crlFile };
    expect(new CertificateReload(files, new BunClock(), silentLogger).material.warnings).toEqual([
      expect.stringContaining(`--${side}-crl-file has no effect without`),
    ]);
  },
);

test("files that several listeners use are read, and complained of, once", async () => {
  const suites = ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_RSA_WITH_RC4_128_SHA"];
  const said: [string, LogFields?][] = [];
  const logger = {
    ...silentLogger,
    warn: (text: string) => said.push([text]),
    error: (text: string, fields?: LogFields) => said.push([text, fields]),
  };
  const certFile = directory.write("shared.pem", await Bun.file(servers.files.certFile).text());
  const files = { ...servers.files, certFile, cipherSuites: suites };
  const clock = new SteppedClock();
  const certificates = new CertificateReload(files, clock, logger);
  const applied: number[] = [];
  const releases = [1, 2].map((user) => certificates.use(() => applied.push(user)));
  expect(said).toHaveLength(1);
  const good = certificates.material;
  directory.write("shared.pem", "broken");
  clock.advance(1000);
  await until(() => said.length > 1);
  expect(said).toHaveLength(2);
  expect(said[1]![1]!.error).toContain(`--cert-file ${certFile}`);
  expect(certificates.material).toBe(good);
  expect(applied).toEqual([]);
  directory.write("shared.pem", await Bun.file(servers.files.certFile).text());
  clock.advance(1000);
  await until(() => applied.length > 0);
  expect(applied).toEqual([1, 2]);
  for (const release of releases) release();
  // Without users the files are looked at when somebody dials.
  const text = await Bun.file(servers.files.certFile).text();
  directory.write("shared.pem", `${text}\n`);
  expect(certificates.clientOptions().cert.toString()).toBe(`${text}\n`);
});

test("a certificate of its own that expires is told once, with its file", async () => {
  const clock = new SteppedClock();
  const said: [string, LogFields?][] = [];
  const logger = {
    ...silentLogger,
    warn: (text: string, fields?: LogFields) => said.push([text, fields]),
  };
  const certificates = new CertificateReload(servers.files, clock, logger);
  expect(said).toEqual([]);
  clock.wallOffsetMs += 40 * DAY_MS;
  certificates.check();
  certificates.check();
  expect(said).toHaveLength(1);
  expect(said[0]![0]).toContain("the certificate has expired");
  expect(said[0]![1]!.file).toBe(servers.files.certFile);
  // An old authority behind a certificate does no harm.
  const notAfter = new Date(Date.now() + 60 * DAY_MS);
  const long = await servers.authority.issue("long", { notAfter });
  const certFile = directory.write("long.pem", `${long.cert}\n${servers.authority.cert}`);
  const keyFile = directory.write("long.key", long.key);
  new CertificateReload({ certFile, keyFile }, clock, logger);
  expect(said).toHaveLength(1);
});

function recordedReload(files, clock = new SteppedClock()) {
  const logger = new RecordingLogger();
  const messages = () => logger.lines.map(({ message }) => message);
  return { reload: new CertificateReload(files, clock, logger), logger, messages };
}

test("files that cannot be examined are unusable until they return, and stay in use", async () => {
  const path = `${directory.path}/denied`;
  mkdirSync(path);
  const files = servers.write("denied/server", await servers.authority.issue("server"));
  const { reload, logger } = recordedReload(files);
  const { material } = reload;
  // Unlike a mode, a loop of links also stops root.
  renameSync(path, `${path}.away`);
  symlinkSync(path, path);
  reload.check();
  expect([reload.hasUnusableFiles, reload.material]).toEqual([true, material]);
  expect(logger.lines[0].fields.error).toContain("ELOOP");
  rmSync(path);
  renameSync(`${path}.away`, path);
  reload.check();
  expect(reload.hasUnusableFiles).toBe(false);
});

test("a file is read again when its mode changes", async () => {
  const files = servers.write("mode", await servers.authority.issue("server"));
  const { reload, messages } = recordedReload(files);
  chmodSync(files.keyFile, 0o400);
  reload.check();
  expect(messages()).toEqual(["reloaded TLS certificates"]);
});

needs("root").test("a file is read again when its owner or its group changes", async () => {
  const files = servers.write("owner", await servers.authority.issue("server"));
  const { reload, messages } = recordedReload(files);
  for (const group of [0, 1]) {
    chownSync(files.keyFile, 1, group);
    reload.check();
  }
  expect(messages()).toEqual(Array(2).fill("reloaded TLS certificates"));
});

test.each([
  [{ side: "client" }, -10, ["not valid yet; compare the clocks"]],
  [{ side: "client", skipVerify: true }, 40, ["has expired"]],
  [{ side: "peer", skipVerify: true }, 40, []],
])("with %j, a certificate after %d days is warned of with %j", (settings, days, texts) => {
  const clock = new SteppedClock();
  clock.wallOffsetMs += days * DAY_MS;
  const { messages } = recordedReload({ ...servers.files, ...settings }, clock);
  expect(messages()).toEqual(texts.map((text) => expect.stringContaining(text)));
});

test.each([
  ["after", -10, "validTo"],
  ["before", 100, "validFrom"],
])("a rejection says that the time is %s a certificate's limit", async (side, days, field) => {
  const told = [];
  const files = { ...servers.files, trustedCaFile: servers.ca };
  const { port } = await servers.start(files, { onRejected: (_, error) => told.push(error) });
  const notAfter = new Date(Date.now() + days * DAY_MS);
  const leaf = await servers.authority.issue("dated", { notAfter });
  expect(await servers.call(port, leaf)).toBe("refused");
  // Probes are logged, but not passed on.
  expect(await servers.call(port)).toBe("refused");
  await fetch(`http://127.0.0.1:${port}`).catch(() => {});
  await until(() => servers.warnings.length >= 3);
  const limit = new Date(new X509Certificate(leaf.cert)[field]).toISOString().replace(".000", "");
  expect(told).toEqual([
    expect.stringMatching(`not yet valid: current time \\S+Z is ${side} ${limit}$`),
  ]);
});
