// The first preload of `bun test`. It imports nothing that an old Bun or a missing package could break.
import { existsSync } from "node:fs";
import { devDependencies } from "../../package.json";

function exitWith(message: string): never {
  console.error(message);
  process.exit(1);
}

if (Bun.semver.order(Bun.version, devDependencies.bun) < 0) {
  exitWith(
    `The tests need Bun ${devDependencies.bun}, but this is ${Bun.version}: ` +
      'upgrade it, or use "bun run test", which installs that version in this clone.',
  );
}
if (!existsSync(new URL("../../node_modules/fast-check", import.meta.url))) {
  exitWith('The packages that the tests need are not installed: run "bun install" first.');
}
