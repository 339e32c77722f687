// Clients that parse each HTTP chunk of the JSON gateway as one message.

import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeAuthority } from "../../support/certificates.ts";
import { ChunkedResponse } from "../../support/http-chunks.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const hasEtcd3gw = existsSync("/usr/lib/python3/dist-packages/etcd3gw");

long.describe("clients of the JSON gateway", () => {
  needs({ "python3-etcd3gw": hasEtcd3gw }).test(
    "etcd3gw receives every event (needs Debian's python3-etcd3gw)",
    async () => {
      const member = await startMember({ kind: "cairn" });
      try {
        const script = join(import.meta.dir, "etcd3gw-watch.py");
        const cmd = ["/usr/bin/python3", script, `${member.ports.client}`, `${WAIT_MS / 1000}`];
        const python = Bun.spawn({ cmd, timeout: TEST_MS });
        const { written, live, history } = await new Response(python.stdout).json();
        expect({ live, history }).toEqual({ live: written, history: written });
      } finally {
        await member.remove();
      }
    },
    TEST_MS,
  );

  test(
    "over TLS, a large revision is one chunk, and SIGTERM ends the watch with the final chunk",
    async () => {
      const directory = mkdtempSync(join(tmpdir(), "cairn-test-chunks-"));
      const authority = await makeAuthority();
      const { cert, key } = await authority.issue("member");
      writeFileSync(join(directory, "cert"), cert);
      writeFileSync(join(directory, "key"), key);
      const flags = [`--cert-file=${directory}/cert`, `--key-file=${directory}/key`];
      const ca = authority.cert;
      const member = await startMember({ kind: "cairn", flags, directory, tls: { ca } });
      const post = (path, body) => new ChunkedResponse(member.ports.client, path, body, ca);
      try {
        const value = btoa("v".repeat(1_000_000));
        for (const name of "abcdefgh") {
          await post("/v3/kv/put", { key: btoa(name), value }).finished();
        }
        const all = { key: btoa("a"), range_end: btoa("z") };
        const watch = post("/v3/watch", { create_request: { ...all, prev_kv: true } });
        await until(() => watch.chunks.length > 0);
        watch.socket.pause();
        const deletion = await post("/v3/kv/deleterange", { ...all, prev_kv: true }).finished();
        expect(deletion.messages().map(({ prev_kvs }) => prev_kvs.length)).toEqual([8]);
        watch.socket.resume();
        await until(() => watch.chunks.length > 1);
        await member.stop();
        expect((await watch.finished()).isComplete).toBe(true);
        expect(watch.messages().map(({ result }) => result.events?.length)).toEqual([undefined, 8]);
      } finally {
        await member.remove();
        rmSync(directory, { recursive: true, force: true });
      }
    },
    TEST_MS,
  );
});
