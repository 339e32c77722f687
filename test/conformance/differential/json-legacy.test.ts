// Compares the JSON gateway with that of etcd 3.4. Upstream's 3.5 has the same gateway, whereas Debian builds 3.5 with
// that of later versions. cairn must accept the same requests, and its responses must have at least the same fields.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { long, needs } from "../../support/marks.ts";

const REQUESTS = [
  ["kv/put", '{"key":"YQ==\\n","value":"dm\\r\\nY=\\r\\n"}'],
  ["kv/put", '{"key":[97],"value":[0,255],"prev_kv":true}'],
  ["kv/range", '{"key":"Yg==","key":"YQ=="}'],
  ["kv/range", '{"key":"YQ==","key":null}'],
  ["kv/range", '{"key":"YQ==","count_only":true,"countOnly":false}'],
  ["kv/range", '{"key":"YQ==","countOnly":false,"count_only":true}'],
  ["kv/range", '{"key":"YQ==","revision":" 2 "}'],
  ["kv/range", '{"key":"YQ==","revision":99}'],
  ["kv/txn", '{"success":[{"request_range":{"key":"Yg=="},"requestRange":{"key":"YQ=="}}]}'],
  ["kv/put", '{"key":"YQ==","lease":"7"}'],
  ["lease/grant", '{"ID":7,"TTL":1000}'],
  ["lease/grant", '{"ID":7,"TTL":1000}'],
  ["lease/keepalive", '{"ID":7}'],
  ["lease/leases", "null"],
  ["election/leader", '{"name":"eg=="}'],
  ["auth/authenticate", '{"name":"a","password":"b"}'],
];
const VARYING_FIELDS = ["cluster_id", "member_id", "raft_term"];

const clusters: ClusterProcesses[] = [];

/** Returns the responses of etcd and of cairn. */
function post(path: string, body: string) {
  return Promise.all(
    clusters.map(async ({ members: [{ place }] }) => {
      const response = await fetch(`http://127.0.0.1:${place.clientPort}/v3/${path}`, {
        method: "POST",
        body,
      });
      const json = JSON.parse(await response.text(), (name, value) =>
        VARYING_FIELDS.includes(name) ? typeof value : value,
      );
      return { status: response.status, json };
    }),
  );
}

long.describe("the JSON gateway", () =>
  needs("etcd-3.4").describe("and that of etcd 3.4", () => {
    beforeAll(async () => {
      for (const command of [["etcd-3.4"], cairnCommand("server")]) {
        clusters.push(await ClusterProcesses.start({ command, size: 1 }));
      }
    });
    afterAll(() => Promise.all(clusters.map((cluster) => cluster.remove())));

    test("the same requests have the same results and errors", async () => {
      for (const [path, body] of REQUESTS) {
        const [etcd, cairn] = await post(path, body);
        expect(cairn, `${path} ${body}`).toMatchObject(etcd);
      }
    });

    test("an invalid first request fails a stream", async () => {
      for (const { status, json } of await post("watch", '{"create_request":5}')) {
        expect(status).toBeGreaterThanOrEqual(400);
        expect(json).toHaveProperty("error");
      }
    });

    test("cairn's header also names the leader", async () => {
      const [, { json }] = await post("maintenance/status", "{}");
      expect(BigInt(json.header.leader_id)).toBe(BigInt(json.leader));
    });

    test("the error line of a stream has the same fields", async () => {
      await post("auth/user/add", '{"name":"root","password":"secret"}');
      await post("auth/role/add", '{"name":"root"}');
      await post("auth/user/grant", '{"user":"root","role":"root"}');
      await post("auth/enable", "{}");
      const [etcd, cairn] = await post("maintenance/snapshot", "{}");
      expect(cairn.json.error).toContainKeys(Object.keys(etcd.json.error));
      expect(cairn.json.error.http_code).toBe(cairn.status);
    });
  }),
);
