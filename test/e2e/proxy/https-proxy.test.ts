// `cairn ctl` uses HTTPS_PROXY as etcdctl does.

import { expect } from "bun:test";
import { once } from "node:events";
import { cairnCommand } from "../../support/cairn-command.ts";
import { LoopbackProxy } from "../../support/loopback-proxy.ts";
import { long } from "../../support/marks.ts";
import { referenceDirectory, referenceProgram } from "../../support/reference.ts";
import { startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

long.test("commands reach a member through the proxy, except on loopback", async () => {
  const member = await startMember({ kind: "cairn" });
  const proxy = new LoopbackProxy(member.ports.client);
  await once(proxy.server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${proxy.server.address().port}`;
  // This address is not exempt from the proxy, but a direct connection to it stays on this machine.
  const remote = `0.0.0.0:${member.ports.client}`;
  const requestsOf = async (cmd, variables = {}) => {
    const env = { HTTPS_PROXY: url, HTTP_PROXY: url, ...variables };
    const child = Bun.spawn({ cmd, env, stdout: "ignore", stderr: "pipe" });
    expect(await child.exited, await child.stderr.text()).toBe(0);
    return [...new Set(proxy.requests.splice(0))];
  };
  try {
    const ctl = cairnCommand("ctl");
    const references = referenceDirectory() === null ? [] : [[referenceProgram("etcdctl")]];
    for (const tool of [...references, ctl]) {
      const put = [...tool, `--endpoints=${remote}`, "put", "a", "b"];
      expect(await requestsOf(put)).toEqual([`CONNECT ${remote}`]);
      expect(await requestsOf(put, { NO_PROXY: "0.0.0.0/8" })).toEqual([]);
    }
    const top = (endpoint) => [...ctl, `--endpoints=${endpoint}`, "top", "--once"];
    expect(await requestsOf(top(remote))).toContain(`GET http://${remote}/debug/top`);
    expect(await requestsOf(top(member.url))).toEqual([]);
    const copy = ["make-mirror", "--prefix=a", "--dest-prefix=b", remote];
    const cmd = [...ctl, `--endpoints=${member.url}`, ...copy];
    const mirror = Bun.spawn({ cmd, env: { HTTPS_PROXY: url }, stdout: "ignore" });
    await until(() => proxy.requests.includes(`CONNECT ${remote}`)).finally(() => mirror.kill());
  } finally {
    proxy.server.close();
    await member.remove();
  }
});
