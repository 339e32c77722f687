// What depends on how the executable was compiled. `npm run test:aot` runs this with the other one.
import { expect, test } from "bun:test";
import { cairnCommand, isAotUnderTest } from "../../support/cairn-command.ts";
import { startMember } from "../../support/reference-etcd.ts";

test("--version and /status say whether the executable is compiled ahead of time", async () => {
  const version = String(Bun.spawnSync([...cairnCommand("server"), "--version"]).stdout);
  expect(version.includes("experimental AOT")).toBe(isAotUnderTest);
  const member = await startMember({ kind: "cairn" });
  try {
    const status = await (await fetch(`${member.url}/status`)).json();
    expect(status.build).toBe(isAotUnderTest ? "aot" : undefined);
    expect((await fetch(`${member.url}/console`)).status).toBe(200);
  } finally {
    await member.remove();
  }
});
