/** Listeners with certificates: protocols, versions, rotation, and flags that cannot be used. */

import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import * as http2 from "node:http2";
import * as https from "node:https";
import * as net from "node:net";
import { createSecureContext, getCACertificates } from "node:tls";
import {
  envelope,
  firstValue,
  rangeMessage,
  rawCall,
  startFixture,
} from "../../test/support/grpc-fixture.ts";
import { until } from "../../test/support/until.ts";
import { SteppedClock } from "../io/testing/stepped-clock.ts";
import { readTlsMaterial, TlsConfigError, type TlsFiles } from "./index.ts";
import { RANGE, useTlsServers } from "./testing/tls-servers.ts";

const servers = useTlsServers();
const { directory, warnings, cleanups } = servers;

test("gRPC over ALPN h2 and HTTP/1.1 on one TLS port", async () => {
  const { port } = await servers.start(servers.files, {
    fetch: (_request: Request, info: { isTls: boolean }) => new Response(`tls ${info.isTls}`),
  });
  expect(await servers.call(port)).toBe("served");
  const body = await new Promise<string>((resolve, reject) => {
    https
      .get(
        {
          host: "127.0.0.1",
          port,
          servername: "localhost",
          ca: servers.authority.cert,
          path: "/health",
        },
        (response) => {
          let text = "";
          response.on("data", (chunk) => {
            text += chunk;
          });
          response.on("end", () => resolve(text));
        },
      )
      .on("error", reject);
  });
  expect(body).toBe("tls true");
});

const ports = [
  ["with TLS alone", false],
  ["for both schemes", true],
] as const;

test.each(ports)(
  "big answers of a port %s arrive unchanged, many at once, read slowly",
  async (_, alsoPlain) => {
    const value = Buffer.alloc(3_000_000);
    for (let i = 0; i < value.length; i += 4) value.writeUInt32LE((i * 2654435761) % 0xffffffff, i);
    const fixture = await startFixture(
      { range: (_request, call) => call.succeed({ kvs: [{ key: value.subarray(0, 3), value }] }) },
      { url: "https://127.0.0.1:0", tls: servers.files, alsoPlain },
    );
    cleanups.push(() => fixture.listener.stop(0));
    const session = http2.connect(`https://localhost:${fixture.port}`, {
      ca: servers.authority.cert,
      lookup: (_name, _options, done) => done(null, [{ address: "127.0.0.1", family: 4 }]),
    });
    cleanups.push(() => session.destroy());
    const replies = await Promise.all(
      Array.from({ length: 3 }, () => rawCall(session, RANGE, [envelope(rangeMessage("k"))])),
    );
    for (const reply of replies) expect(firstValue(reply.body).equals(value)).toBe(true);
  },
);

test.each(["TLSv1.2", "TLSv1.3"] as const)("%s is spoken", async (version) => {
  const { port } = await servers.start(servers.files);
  expect(await servers.call(port, { minVersion: version, maxVersion: version })).toBe("served");
});

test("a minimum version and cipher suites are kept to", async () => {
  const strict = await servers.start({ ...servers.files, minVersion: "TLS1.3" });
  expect(await servers.call(strict.port, { maxVersion: "TLSv1.2" })).toBe("refused");
  const suite = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
  const narrow = await servers.start({
    ...servers.files,
    cipherSuites: [suite],
    maxVersion: "TLS1.2",
  });
  expect(await servers.call(narrow.port, { ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" })).toBe(
    "refused",
  );
  expect(await servers.call(narrow.port, { ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" })).toBe(
    "served",
  );
});

test.each(ports)(
  "a port %s uses replaced certificates, and no broken ones",
  async (_, alsoPlain) => {
    const own = {
      certFile: directory.write("rotate.pem", readFileSync(servers.files.certFile, "utf8")),
      keyFile: directory.write("rotate.key", readFileSync(servers.files.keyFile, "utf8")),
    };
    const clock = new SteppedClock();
    const { port } = await servers.start(own, { alsoPlain, clock });
    const nameOf = (): Promise<string> =>
      new Promise((resolve, reject) => {
        const socket = servers.connect(port);
        socket.on("error", reject);
        socket.on("secureConnect", () => {
          resolve(String(socket.getPeerCertificate().subject.CN));
          socket.destroy();
        });
      });
    expect(await nameOf()).toBe("server");
    directory.write("rotate.pem", "-----BEGIN CERTIFICATE-----\nbroken\n");
    clock.advance(1000);
    await until(() => warnings.length > 0);
    expect(warnings[0]![0]).toContain("failed to reload TLS certificates");
    expect(await nameOf()).toBe("server");
    const next = await servers.authority.issue("rotated");
    directory.write("rotate.pem", next.cert);
    directory.write("rotate.key", next.key);
    clock.advance(1000);
    await until(async () => (await nameOf()) === "rotated");
  },
);

test("one port for both schemes: plain connections are served without an identity", async () => {
  const tls = { ...servers.files, trustedCaFile: servers.ca };
  const { port, listener } = await servers.start(tls, { alsoPlain: true, connectionsMax: 2 });
  const { contexts, client } = servers;
  const before = contexts.length;
  expect(await servers.call(port, client)).toBe("served");
  const plain = http2.connect(`http://127.0.0.1:${port}`);
  cleanups.push(() => plain.destroy());
  expect((await rawCall(plain, RANGE, [envelope(rangeMessage("k"))])).code).toBe("0");
  expect(contexts.slice(before).map(({ peerName }) => peerName)).toEqual(["alice", ""]);
  expect(listener.connectionCount).toBe(2);
  plain.destroy();
  await until(() => listener.connectionCount === 1);
  const old = await fetch(`http://127.0.0.1:${port}/x`, { keepalive: false });
  expect(old.status).toBe(404);
  await until(() => listener.connectionCount === 1);
  expect(await servers.call(port)).toBe("refused");
  await until(() => warnings.length > 0);
  expect(warnings[0]![1]!.error).toBe("tls: client didn't provide a certificate");
  await listener.stop(0);
  expect(listener.connectionCount).toBe(0);
});

test("what is no handshake, and what is none in time, is logged and closed", async () => {
  const patient = await servers.start(servers.files);
  const plain = net.connect(patient.port, "127.0.0.1", () => plain.write("GET / HTTP/1.1\r\n\r\n"));
  plain.on("error", () => {});
  plain.on("data", () => {});
  await until(() => warnings.length === 1 && patient.listener.connectionCount === 0);
  const { port, listener } = await servers.start(servers.files, { handshakeTimeoutMs: 50 });
  const silent = net.connect(port, "127.0.0.1");
  silent.on("error", () => {});
  await until(() => warnings.length === 1);
  await until(() => listener.connectionCount === 0);
});

test("silent connections do not keep others out", async () => {
  const handshakeTimeoutMs = 20_000;
  const clock = new SteppedClock();
  const { port, listener } = await servers.start(servers.files, {
    clock,
    connectionsMax: 3,
    handshakeTimeoutMs,
  });
  for (let i = 0; i < 3; i++) {
    const silent = net.connect(port, "127.0.0.1");
    silent.on("error", () => {});
    cleanups.push(() => silent.destroy());
  }
  await until(() => listener.connectionCount === 3);
  expect(await servers.call(port)).toBe("refused");
  // Handshakes are slow after a tenth of their time.
  clock.advance(handshakeTimeoutMs / 10);
  expect(await servers.call(port)).toBe("served");
  expect(warnings.map(([, fields]) => fields?.error)).toContain("TLS handshake timeout");
});

describe("readTlsMaterial", () => {
  const message = (over: Partial<TlsFiles>): string => {
    try {
      readTlsMaterial({ ...servers.files, ...over });
      return "";
    } catch (error) {
      expect(error).toBeInstanceOf(TlsConfigError);
      return (error as Error).message;
    }
  };

  test("names settings that exclude each other", () => {
    expect(message({})).toBe("");
    expect(message({ cipherSuites: ["FOO"] })).toBe('unexpected TLS cipher suite "FOO"');
    expect(message({ minVersion: "TLS1.3", maxVersion: "TLS1.2" })).toContain(
      "is greater than max version",
    );
    expect(
      message({ minVersion: "TLS1.3", cipherSuites: ["TLS_RSA_WITH_AES_128_CBC_SHA"] }),
    ).toContain("TLS1.3");
  });

  test("--client-cert-auth without a CA trusts whom the operating system trusts", () => {
    const { context } = readTlsMaterial({ ...servers.files, clientCertAuth: true });
    expect(context.requestCert).toBe(true);
    expect(context.ca).toEqual(getCACertificates("system"));
  });

  test("takes every cipher suite that Go knows, and leaves none to chance", () => {
    const required = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
    const read = (...names: string[]) =>
      readTlsMaterial({ ...servers.files, side: "peer", cipherSuites: names });
    const { context, warnings } = read(
      ...[required, "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", "TLS_RSA_WITH_3DES_EDE_CBC_SHA"],
      "TLS_RSA_WITH_RC4_128_SHA",
    );
    expect(context.ciphers).toBe(
      "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-SHA256:DES-CBC3-SHA",
    );
    expect(() => createSecureContext({ ...context })).not.toThrow();
    expect(warnings).toEqual([
      "--cipher-suites: ignoring TLS_RSA_WITH_RC4_128_SHA, which is not supported",
    ]);
    // Without a suite for TLS 1.2 there is no TLS 1.2.
    expect(read("TLS_AES_128_GCM_SHA256").context.minVersion).toBe("TLSv1.3");
    expect(message({ cipherSuites: ["TLS_AES_128_GCM_SHA256"] })).toContain(
      "missing an HTTP/2-required AES_128_GCM_SHA256 cipher",
    );
  });
});
