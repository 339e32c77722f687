/**
 * Writes the code with which `cairn-kv/member` runs a member in a Worker of Bun. Its bytecode halves the time of a start, and
 * only the version of Bun that wrote it reads it. With any other one, the executable beside it starts sooner.
 */
import { join } from "node:path";
import { BUNDLE_CONSTANTS } from "./executable.ts";

const entry = join(import.meta.dir, "..", "src", "cli", "member", "run-thread.ts");

export async function writeMemberThread(directory: string): Promise<void> {
  await Bun.build({
    entrypoints: [entry],
    outdir: directory,
    naming: `member-thread-${Bun.version}.js`,
    target: "bun",
    format: "cjs", // the only one with bytecode outside of an executable
    bytecode: true,
    // In CommonJS, `import.meta.url` would become a path of the machine that builds, too.
    define: { ...BUNDLE_CONSTANTS, "import.meta.url": '"file:///$bunfs/main.js"' },
  });
}
