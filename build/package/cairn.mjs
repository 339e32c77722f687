#!/usr/bin/env node
// The command `cairn` of a package that was installed from git. Bun links commands before it builds a package, and
// only those whose file exists, so this file is committed.
import { existsSync } from "node:fs";

const command = new URL("../../lib/command.js", import.meta.url);
if (existsSync(command)) {
  await import(command.href);
} else {
  console.error(
    'cairn: the package was not built, because its "prepare" script did not run. ' +
      'With Bun, run "bun pm trust cairn-kv". With others, allow the script and install again.',
  );
  process.exitCode = 1;
}
