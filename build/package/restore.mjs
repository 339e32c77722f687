// Ends `npm pack`: the repository's own package.json comes back. A build for a git dependency has not replaced it.
import { readFileSync, renameSync } from "node:fs";

const manifest = new URL("../../package.json", import.meta.url);
if (JSON.parse(readFileSync(manifest, "utf8")).scripts === undefined) {
  renameSync(new URL("../../dist/package.json", import.meta.url), manifest);
}
