/**
 * Entry of the script that `bun build --compile` embeds in an application which uses `open` or `startMember`. The
 * application starts itself with this script as a preload. Its own code would run next, so the script never finishes.
 */
import { existsSync } from "node:fs";
import { OWN_EXECUTABLE, selfStartEnvironment } from "../base/self-start.ts";
import { setUpRuntime } from "./runtime-setup.ts";

if (existsSync(OWN_EXECUTABLE)) process.execPath = OWN_EXECUTABLE;
if (process.argv[2] === "server") setUpRuntime();
// The preload exists only in this executable, so it would break a key command that runs on Bun.
selfStartEnvironment.BUN_OPTIONS = process.env.BUN_OPTIONS;
delete process.env.BUN_OPTIONS;
await import("./main.ts");
await new Promise(() => setInterval(() => {}, 3_600_000));
