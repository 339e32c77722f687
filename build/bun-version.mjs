import { readFileSync } from "node:fs";

/** Exits with an explanation if this process is a Bun that is older than the one in package.json. */
export function rejectOldBun() {
  const manifest = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
  const pinned = manifest.devDependencies.bun;
  if (process.versions.bun === undefined || Bun.semver.order(Bun.version, pinned) >= 0) return;
  console.error(
    `cairn needs Bun ${pinned} or later, but this is ${Bun.version}: run "bun upgrade", ` +
      'or use node_modules/.bin/bun, which "bun install" provides.',
  );
  process.exit(1);
}
