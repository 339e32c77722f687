/**
 * `npm run build`: dist/cairn and what belongs beside it; with --all also the executables for the other platforms.
 * With --aot, it builds only dist/aot.
 */
import { execFileSync } from "node:child_process";
import { linkSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildAot } from "./aot.ts";
import { bundledPackages } from "./bundled.ts";
import { compileExecutable } from "./executable.ts";
import { writeMemberThread } from "./member-thread.ts";
import { NOTICES, notices } from "./notices.ts";
import { isOwn, TARGETS } from "./targets.ts";

if (process.argv.includes("--aot")) {
  // The compiler uses the types of packages, so a partial installation would not give the executable that is tested.
  execFileSync(Bun.which("node") ?? process.execPath, [join(import.meta.dir, "setup.mjs")], {
    stdio: "inherit",
  });
  await buildAot();
  console.error("build: dist/aot/cairn is ready; it is experimental");
  process.exit(0);
}

const dist = join(import.meta.dir, "..", "dist");
mkdirSync(dist, { recursive: true });
const own = compileExecutable(null);
writeFileSync(join(dist, NOTICES), notices(bundledPackages()));
await writeMemberThread(dist);
// On Windows, only administrators can create links.
for (const name of process.platform === "win32" ? [] : ["etcd", "etcdctl", "etcdutl"]) {
  rmSync(join(dist, name), { force: true });
  symlinkSync("cairn", join(dist, name));
}
for (const target of TARGETS) {
  if (target.os === "linux" && isOwn(target)) {
    // The Dockerfile copies the executable under the name of its platform.
    rmSync(join(dist, target.file), { force: true });
    linkSync(own, join(dist, target.file));
  } else if (process.argv.includes("--all")) compileExecutable(target);
}
console.error(`build: ${join("dist", "cairn")} is ready`);
