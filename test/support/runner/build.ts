// Avoids building the same executable again, for the next phase of a CI run or for the next run of a test.

import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const INPUTS = ["{src,build}/**", "{package,package-lock,tsconfig}.json"];
const OUTPUTS = ["dist/{cairn,etcd,etcdctl,etcdutl,member-thread-*}"];

/** Calls `build` unless its inputs and outputs are as the last call left them. Returns whether there is a build. */
export async function buildIfChanged(root: string, build: () => Promise<boolean>) {
  const record = join(root, "dist", "tested-build");
  // The inputs are read first, so that a change during the build causes another one.
  const inputs = fingerprint(root, INPUTS);
  const state = () => `${Bun.revision} ${inputs} ${fingerprint(root, OUTPUTS)}`;
  if (existsSync(record) && readFileSync(record, "utf8") === state()) return true;
  if (!(await build())) return false;
  writeFileSync(record, state());
  return true;
}

function fingerprint(root: string, patterns: readonly string[]): bigint {
  const options = { cwd: root, onlyFiles: false };
  const paths = patterns.flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(options)]);
  const lines = paths.sort().map((path) => {
    const stats = statSync(join(root, path), { throwIfNoEntry: false });
    return `${path} ${stats?.size} ${stats?.mtimeMs}`;
  });
  return Bun.hash(lines.join("\n"));
}
