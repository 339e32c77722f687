import { expect, spyOn, test } from "bun:test";
import { createLogger } from "../../io/bun/log/index.ts";
import { hostLookups } from "../../io/dns/index.ts";
import { withDiscoveredMembers } from "./prepare-cluster.ts";

const OWN_URL = "http://127.0.0.1:2380";
const notFound = () => Promise.reject(Object.assign(new Error(), { code: "ENOTFOUND" }));

test.each([
  ["new", `m=${OWN_URL},0=http://late.test:2380`],
  ["existing", `m=${OWN_URL}`],
])("the state %s decides whether an unresolved SRV target is a member", async (state, expected) => {
  using _ = spyOn(hostLookups, "addressOf").mockImplementation(async (host) =>
    host === "late.test" ? notFound() : host,
  );
  const records = ["127.0.0.1", "late.test"].map((name) => ({ name, port: 2380 }));
  const resolver = { resolveSrv: async (name) => (name.includes("-ssl") ? notFound() : records) };
  const config = {
    name: "m",
    "wal-dir": "/nonexistent",
    "discovery-token": "",
    "discovery-srv": "example.test",
    "discovery-srv-name": "",
    "initial-advertise-peer-urls": [OWN_URL],
    "initial-cluster-state": state,
  };
  const log = createLogger({ level: "error", format: "json", outputs: [] });
  expect((await withDiscoveredMembers(config, log, resolver))["initial-cluster"]).toBe(expected);
});
