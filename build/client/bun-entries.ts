/**
 * Writes the entries for the export condition `bun`, with which `bun build --compile` embeds a member in an application.
 * Each function that starts a member has a file of its own, so that a program without it does not grow.
 */
import { join } from "node:path";
import { memberScriptKey } from "../../src/base/self-start.ts";
import { BUNDLE_CONSTANTS } from "../executable.ts";

const STARTERS: Readonly<Record<string, string>> = {
  main: "open",
  member: "startMember",
  testing: "startCluster",
};

/**
 * Only `--compile` replaces `process.versions.bun` with a constant, and thereby turns this call into a `require`. Other
 * builds see no import, so they neither grow nor fail with `--reject-unresolved`.
 */
const REQUIRE_IF_COMPILED = '(process.versions.bun && require)("./script-path.js")';

/** Returns the files that Bun loads for a library, whether a program imports or requires it. */
export function filesOnBun(library: string): string[] {
  const starter = STARTERS[library];
  if (starter === undefined) return [`${library}.js`];
  return [`bun/${library}.js`, `bun/${starter}.js`, `${library}.js`];
}

export async function writeBunEntry(library: string, directory: string): Promise<void> {
  const starter = STARTERS[library];
  if (starter === undefined) return;
  const write = (name: string, ...lines: string[]): Promise<number> =>
    Bun.write(join(directory, "bun", name), `${lines.join("\n")}\n`);
  await write(
    `${library}.js`,
    `export * from "../${library}.js";`,
    `export { ${starter} } from "./${starter}.js";`,
  );
  await write(
    `${starter}.js`,
    `import { ${starter} as start } from "../${library}.js";`,
    `export function ${starter}(...args) {`,
    `  globalThis[Symbol.for("${memberScriptKey()}")] = () => ${REQUIRE_IF_COMPILED}.default;`,
    "  return start(...args);",
    "}",
  );
  await write(
    "script-path.js",
    'import path from "./cairn.js" with { type: "file" };',
    "export default path;",
  );
}

/** Writes the whole command line program as one script for every platform. */
export async function writeMemberScript(directory: string): Promise<void> {
  await Bun.build({
    entrypoints: [join(import.meta.dir, "..", "..", "src", "cli", "application-member.ts")],
    outdir: join(directory, "bun"),
    naming: "cairn.js",
    target: "bun",
    minify: true,
    define: BUNDLE_CONSTANTS,
  });
}
