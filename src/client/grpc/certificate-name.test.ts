import { expect, test } from "bun:test";
import { makeAuthority } from "../../../test/support/certificates.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { parseEndpoint } from "../calls/endpoint.ts";
import { Connection } from "./connection.ts";

test("a connection names the certificate of its latest dial", async () => {
  const authority = await makeAuthority();
  const clock = new SimClock();
  let [tls, dialing] = [];
  const settings = {
    clock,
    dialTimeoutMs: 0,
    currentTls: () => tls,
    dial: (_endpoint, _tls, events) => {
      dialing = events;
      return () => {};
    },
  };
  const connection = new Connection(
    parseEndpoint("https://a:1", true).endpoint,
    settings,
    () => {},
  );
  for (const name of ["alice", "bob"]) {
    tls = await authority.issue(name);
    connection.open();
    expect(connection.certificateName).toBe(name);
    dialing.onFailure("connection refused");
    clock.advance(60_000);
  }
});
