// Generates mutants with Stryker's instrumenter, which is installed on first use.

import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cache, hashOf } from "./cache.ts";
import { type MutatedFile, toMutants } from "./mutant.ts";

const readOwnFile = (name: string) => readFileSync(join(import.meta.dir, name), "utf8");
const LOCK_HASH = hashOf(readOwnFile("package-lock.json"));
const GENERATOR_HASH = hashOf(LOCK_HASH, readOwnFile("generate.ts"), readOwnFile("mutant.ts"));
const SILENT_LOGGER = { debug() {}, info() {}, warn() {}, isDebugEnabled: () => false };

/** In correct code an assertion never fails, so no test could notice that it was weakened. */
const ASSERTIONS = {
  shouldIgnore: ({ node }) =>
    (node.expression || node).callee?.name === "assert" ? "assertion" : undefined,
};

async function loadInstrumenter(directory: string) {
  const marker = join(directory, "installed");
  if (!existsSync(marker)) {
    for (const name of ["package.json", "package-lock.json", ".npmrc"]) {
      cpSync(join(import.meta.dir, name), join(directory, name));
    }
    const [program, ...args] = Bun.which("npm")
      ? ["npm", "ci", "--loglevel=error", `--prefix=${directory}`]
      : [process.execPath, "install"];
    execFileSync(program, [...args, "--ignore-scripts"], { cwd: directory, stdio: [0, 2, 2] });
    writeFileSync(marker, "");
  }
  const stryker = await import(Bun.resolveSync("@stryker-mutator/instrumenter", directory));
  return new stryker.Instrumenter(SILENT_LOGGER);
}

/** Replaces Stryker's switches and counters, which slow down hot loops, with stores into an array. */
function withProbes(hash: string, instrumented: string, probeCount: number): string {
  const code = instrumented
    .replace(/stryMutAct_9fa48\("\d+"\)/g, "false")
    .replace(
      /stryCov_9fa48\(("[\d", ]+)\)/g,
      (_, ids) => `(${ids.replace(/"(\d+)"/g, "$$probes[$1] = 1")})`,
    );
  const header = `const $probes = (globalThis.mutationProbes ??= {})["${hash}"] ??= new Uint8Array(${probeCount});`;
  return new Bun.Transpiler({
    loader: "ts",
    target: "bun",
    minify: { syntax: true },
  }).transformSync(`${header}\n${code}`);
}

export async function generate(
  path: string,
  text: string,
  directory: string,
): Promise<MutatedFile> {
  const cache = new Cache<MutatedFile>(join(directory, "files"));
  const hash = hashOf(GENERATOR_HASH, path, text);
  const cached = cache.get(hash);
  if (cached !== undefined) return cached;
  const instrumenter = await loadInstrumenter(join(directory, `stryker-${LOCK_HASH}`));
  const result = await instrumenter.instrument([{ name: path, content: text, mutate: true }], {
    plugins: null,
    excludedMutations: [],
    ignorers: [ASSERTIONS],
    noHeader: true,
  });
  const mutants = toMutants(
    path,
    text,
    result.mutants.filter(({ status }) => status !== "Ignored"),
  );
  const probeCount = Math.max(0, ...mutants.map(({ probe }) => probe + 1));
  const textWithProbes = withProbes(hash, result.files[0].content, probeCount);
  return cache.set(hash, { path, hash, text, textWithProbes, mutants });
}
