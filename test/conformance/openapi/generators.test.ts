// Clients from two generators store a string as it is. .ci/checkers installs the generators.

import { expect } from "bun:test";
import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startMember } from "../../../src/client/embed/index.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const modules = join(repositoryDirectory, ".reference/checkers/openapi/node_modules");

const CLIENTS = [
  [
    "openapi-ts",
    ["--input", "./openapi.json", "--output", "api"],
    `import { putKv } from "./api/index.ts";
    await putKv({ baseUrl: process.argv[2], path: { name: "greeting" }, body: "hello", throwOnError: true });`,
  ],
  [
    "oazapfts",
    ["openapi.json", "api.ts"],
    `import { defaults, putKv } from "./api.ts";
    defaults.baseUrl = process.argv[2];
    await putKv("greeting", "hello");`,
  ],
];

long.needs({ "the OpenAPI generators": existsSync(modules) }).test.each(CLIENTS)(
  "a client from %s stores a string unchanged",
  async (generator, args, program) => {
    await using member = await startMember();
    const project = mkdtempSync(join(tmpdir(), "cairn-generated-"));
    const run = async (...words) => {
      const child = Bun.spawn([process.execPath, ...words], { cwd: project, stderr: "pipe" });
      const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
      expect(await child.exited, output + errors).toBe(0);
    };
    try {
      symlinkSync(modules, join(project, "node_modules"));
      const description = await (await fetch(`${member.url}/openapi.json`)).text();
      writeFileSync(join(project, "openapi.json"), description);
      writeFileSync(join(project, "program.ts"), program);
      await run(join(modules, ".bin", generator), ...args);
      await run("program.ts", member.url);
      expect(await (await fetch(`${member.url}/kv/greeting`)).text()).toBe("hello");
    } finally {
      rmSync(project, { recursive: true, force: true });
    }
  },
);
