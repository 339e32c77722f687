// The first preload of `bun test`. It imports nothing that an old Bun or a missing package could break.
import { existsSync } from "node:fs";
import { rejectOldBun } from "../../build/bun-version.mjs";

rejectOldBun();
if (!existsSync(new URL("../../node_modules/fast-check", import.meta.url))) {
  console.error('The packages that the tests need are not installed: run "bun install" first.');
  process.exit(1);
}
