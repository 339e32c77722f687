/** Compiles examples/hono in a project that has the packages, and runs it alone in another directory. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { repositoryDirectory } from "../../support/reference.ts";
import { run } from "./commands.ts";

export async function runHonoExample(project: string): Promise<void> {
  const copy = (from: string, to: string) =>
    cpSync(join(repositoryDirectory, from), join(project, to), { recursive: true });
  copy("examples/hono/app.ts", "app.ts");
  copy("node_modules/hono", "node_modules/hono");
  const machine = mkdtempSync(join(tmpdir(), "cairn-hono-"));
  try {
    run(project, [process.execPath, "build", "--compile", "app.ts", `--outfile=${machine}/app`]);
    await checkHonoApplication(machine);
  } finally {
    rmSync(machine, { recursive: true });
  }
}

/** Checks that the compiled application in a directory keeps a session across a restart. */
export async function checkHonoApplication(directory: string): Promise<void> {
  let headers = {};
  await withApplication(directory, async (url) => {
    assert.equal((await fetch(url)).status, 401);
    const response = await fetch(`${url}login/ann`, { method: "POST" });
    headers = { cookie: response.headers.get("set-cookie")!.split(";")[0] };
  });
  await withApplication(directory, async (url) => {
    assert.equal(await (await fetch(url, { headers })).text(), "Hello, ann\n");
    await fetch(`${url}logout`, { method: "POST", headers });
    assert.equal((await fetch(url, { headers })).status, 401);
  });
}

async function withApplication(cwd: string, use: (url: string) => Promise<void>): Promise<void> {
  const child = Bun.spawn([join(cwd, "app")], { cwd, env: { PORT: "0" } });
  try {
    const { value } = await child.stdout.getReader().read();
    await use(/http:\S+/.exec(new TextDecoder().decode(value))![0]);
  } finally {
    child.kill("SIGTERM");
  }
  assert.equal(await child.exited, 0);
}
