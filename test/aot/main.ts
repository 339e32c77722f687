// `npm run test:aot` checks that the executable which is compiled ahead of time behaves like the default one.
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { AOT_DIRECTORY, buildAot, compileAot, RELEASE_CHECKS } from "../../build/aot.ts";
import { referenceProgram, repositoryDirectory } from "../support/reference.ts";
import { buildIfChanged } from "../support/runner/build.ts";

const USAGE = `npm run test:aot -- [options] [STEP]...

The steps need the same programs as .ci/run. By default, all of them run:

  build      builds the executable, which the next two steps use
  processes  runs the process tests, including the comparisons with etcd
  mixed      moves a cluster between the two executables under load, member by member
  traces     compares the simulator's traces under both compilers

  --quick       run only a few minutes of the process tests, and no traces
  --all-checks  compile with all run-time checks, so that a false proof of the compiler aborts the process
  --seeds N     the number of traces (200)`;

const QUICK_TESTS = [
  "test/conformance/differential",
  "test/e2e/member/platform",
  "test/e2e/member/executable",
  "build/executable",
  // An import that the compiler has not seen fails only when it is reached.
  "credentials",
];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    quick: { type: "boolean" },
    "all-checks": { type: "boolean" },
    seeds: { type: "string", default: "200" },
    help: { type: "boolean" },
  },
});
const checks = values["all-checks"] ? ["proof-checks", "bounds-checks"] : RELEASE_CHECKS;
const directory = values["all-checks"] ? `${AOT_DIRECTORY}-checked` : AOT_DIRECTORY;
const bun = process.execPath;

/** Returns the output if it is piped, and throws if the command fails. */
async function run(command, stdout = "inherit") {
  const env = {
    ...process.env,
    CAIRN_BINARY: join(directory, "cairn"),
    CAIRN_AOT: "1",
    CAIRN_SHARE: "1",
  };
  const child = Bun.spawn(command, { cwd: repositoryDirectory, env, stdout, stderr: "inherit" });
  const output = stdout === "pipe" ? await child.stdout.text() : "";
  assert.ok((await child.exited) === 0, `${output}${command.join(" ")} has failed`);
  return output;
}

const STEPS = {
  build: () => buildAot(directory, checks),
  processes() {
    // Without etcd, a quick run would skip the comparisons.
    referenceProgram("etcd");
    const selection = values.quick ? QUICK_TESTS : ["--complete"];
    return run([bun, "test/support/runner/main.ts", "--phase=processes", ...selection]);
  },
  async mixed() {
    await buildIfChanged(repositoryDirectory, () =>
      run([bun, "build/compile.ts"]).then(() => true),
    );
    await run([bun, "test/soak/upgrade.ts", "--from", join(repositoryDirectory, "dist", "cairn")]);
  },
  async traces() {
    const [source, compiled] = [join(import.meta.dir, "traces.ts"), `${directory}-simulator`];
    mkdirSync(directory, { recursive: true });
    await compileAot(source, compiled, checks, join(import.meta.dir, "tsconfig.json"));
    const linesOf = async (...command) =>
      (await run([...command, values.seeds], "pipe")).trim().split("\n");
    const [aot, jit] = await Promise.all([linesOf(compiled), linesOf(bun, source)]);
    assert.equal(jit.length, Number(values.seeds));
    assert.deepEqual(aot, jit);
  },
};

const all = Object.keys(STEPS);
const isValid = positionals.every((name) => all.includes(name)) && /^[1-9]\d*$/.test(values.seeds);
if (values.help || !isValid) {
  console.log(USAGE);
  process.exit(isValid ? 0 : 2);
}
const defaults = all.filter((name) => !values.quick || name !== "traces");
const results = [];
for (const name of positionals.length > 0 ? positionals : defaults) {
  try {
    await STEPS[name]();
    results.push(`${name} passed`);
  } catch (error) {
    console.error(error);
    results.push(`${name} FAILED`);
    process.exitCode = 1;
    if (name === "build") break;
  }
}
console.log(`AOT with Bun ${Bun.version} and ${checks.join(", ")}: ${results.join(", ")}`);
