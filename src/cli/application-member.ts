/**
 * Entry of the script that `bun build --compile` embeds in an application which uses `open` or `startMember`. The
 * application starts itself with this script as a preload. Its own code would run next, so the script never finishes.
 */
import { existsSync } from "node:fs";
import { OWN_EXECUTABLE } from "../base/embedding.ts";
import { setUpRuntime } from "./runtime-setup.ts";

if (existsSync(OWN_EXECUTABLE)) process.execPath = OWN_EXECUTABLE;
if (process.argv[2] === "server") setUpRuntime();
await import("./main.ts");
await new Promise(() => setInterval(() => {}, 3_600_000));
