/** `npm run build`: dist/cairn and what belongs beside it; with --all also the executables for the other platforms. */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundledPackages } from "./bundled.ts";
import { compileExecutable } from "./executable.ts";
import { writeMemberThread } from "./member-thread.ts";
import { NOTICES, notices } from "./notices.ts";
import { TARGETS } from "./targets.ts";

const dist = join(import.meta.dir, "..", "dist");
mkdirSync(dist, { recursive: true });
compileExecutable(null);
writeFileSync(join(dist, NOTICES), notices(bundledPackages()));
await writeMemberThread(dist);
// On Windows, only administrators can create links.
for (const name of process.platform === "win32" ? [] : ["etcd", "etcdctl", "etcdutl"]) {
  rmSync(join(dist, name), { force: true });
  symlinkSync("cairn", join(dist, name));
}
if (process.argv.includes("--all")) for (const target of TARGETS) compileExecutable(target);
console.error(`build: ${join("dist", "cairn")} is ready`);
