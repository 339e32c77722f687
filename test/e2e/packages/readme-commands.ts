/** Follows the README's section on JavaScript in one project, because steps that work separately can undo each other. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryDirectory as root } from "../../support/reference.ts";
import { run } from "./commands.ts";
import { checkHonoApplication } from "./hono-example.ts";

const RUNTIMES = { npm: "node", bun: "bun" };
const START = " && ./app";

/** Returns a git repository whose build only copies the installed packages, because the real one takes minutes. */
export function prebuiltClone(work: string, modules: string): string {
  const [clone, installed] = [join(work, "clone"), join(modules, "cairn-kv")];
  const lib = join(installed, "lib");
  cpSync(installed, clone, { recursive: true, filter: (path) => path !== lib });
  const manifest = JSON.parse(readFileSync(join(clone, "package.json"), "utf8"));
  const platform = `'${modules}/@cairn-kv/${process.platform}-${process.arch}'`;
  const prepare = `cp -R '${lib}' . && cp ${platform}/cairn ${platform}/member-thread* lib`;
  const changed = { ...manifest, files: undefined, optionalDependencies: {}, scripts: { prepare } };
  writeFileSync(join(clone, "package.json"), JSON.stringify(changed));
  const commit = "git -c user.name=test -c user.email=test@example.com commit -qm test";
  run(clone, ["sh", "-c", `git init -q && git add . && ${commit}`]);
  return clone;
}

/** Runs the commands once for each package manager that the README offers. */
export async function followReadme(work: string, clone: string): Promise<void> {
  const readme = readFileSync(join(root, "README.md"), "utf8");
  const [section] = /^## Use it from JavaScript.*?^## /ms.exec(readme)!;
  const installations = [...section.matchAll(/`((\w+) [^`]*git\+file:[^`]*)`/g)];
  assert.deepEqual(
    installations.map(([, , manager]) => manager),
    Object.keys(RUNTIMES),
  );
  assert.ok(section.includes(`${START}\n`));
  for (const [, installation, manager] of installations) {
    const project = join(work, `readme-${manager}`);
    mkdirSync(project);
    const type = (line) => run(project, ["sh", "-c", line]);
    const runProgram = () => assert.match(type(`${RUNTIMES[manager]} program.mjs`), /^hello$/m);
    type(installation.replace("/path/to/cairn", clone));
    for (const [, language, block] of section.matchAll(/^```(\w+)\n(.*?)\n```$/gms)) {
      if (language === "js") {
        writeFileSync(join(project, "program.mjs"), block);
        runProgram();
        continue;
      }
      for (const line of block.split("\n")) {
        const alternative = new RegExp(`use \`(${manager} [^\`]*)\` instead of \`${line}\``).exec(
          section,
        )?.[1];
        type(alternative ?? line.replace(START, ""));
      }
    }
    await checkHonoApplication(project);
    runProgram();
  }
}
