/**
 * Names the executable for file tracers, such as those of Next.js, Nitro and Vercel, which deploy only the files that a
 * program refers to. They evaluate the paths that are passed to `node:fs`, so each path must be spelled out in place.
 * Bundlers leave such paths alone, whereas they would try to resolve an import.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** Never needs to run. The paths from the working directory serve tracers that see this code only in a bundle. */
export function referToTracedFiles(): void {
  const lib = dirname(fileURLToPath(import.meta.url));
  const platform = `${process.platform}-${process.arch}`;
  existsSync(join(lib, "../package.json"));
  existsSync(join(lib, "cairn"));
  existsSync(join(lib, `../../@cairn-kv/${platform}/package.json`));
  existsSync(join(lib, `../../@cairn-kv/${platform}/cairn`));
  existsSync(join(lib, `../../@cairn-kv/${platform}-musl/package.json`));
  existsSync(join(lib, `../../@cairn-kv/${platform}-musl/cairn`));
  existsSync(join(process.cwd(), "node_modules/cairn-kv/package.json"));
  existsSync(join(process.cwd(), "node_modules/cairn-kv/lib/cairn"));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}/package.json`));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}/cairn`));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}-musl/package.json`));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}-musl/cairn`));
}
