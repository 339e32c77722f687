/**
 * Names the executable for file tracers, such as those of Next.js, Nitro and Vercel, which deploy only the files that a
 * program refers to. They evaluate the paths that are passed to `node:fs`, so each path must be spelled out in place.
 * Bundlers leave such paths alone, whereas they would try to resolve an import.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** webpack writes `require` in place of this name. */
declare const __non_webpack_require__: (name: "path") => typeof import("node:path");

/** Must never run. Tracers take the unknown text `any` for a wildcard. */
export function referToTracedFiles(any: string): void {
  const platform = `${process.platform}-${process.arch}`;
  // Turbopack resolves a relative path from the library's file.
  existsSync("../package.json");
  existsSync("./cairn");
  existsSync(`../../@cairn-kv/${platform}/package.json`);
  existsSync(`../../@cairn-kv/${platform}/cairn`);
  existsSync(`../../@cairn-kv/${platform}-musl/package.json`);
  existsSync(`../../@cairn-kv/${platform}-musl/cairn`);
  // @vercel/nft needs absolute paths.
  const lib = dirname(fileURLToPath(import.meta.url));
  existsSync(join(lib, "../package.json"));
  existsSync(join(lib, "cairn"));
  existsSync(join(lib, `../../@cairn-kv/${platform}/package.json`));
  existsSync(join(lib, `../../@cairn-kv/${platform}/cairn`));
  existsSync(join(lib, `../../@cairn-kv/${platform}-musl/package.json`));
  existsSync(join(lib, `../../@cairn-kv/${platform}-musl/cairn`));
  // In the CommonJS build, it can only evaluate the working directory.
  existsSync(join(process.cwd(), "node_modules/cairn-kv/lib/cairn"));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}/package.json`));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}/cairn`));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}-musl/package.json`));
  existsSync(join(process.cwd(), `node_modules/@cairn-kv/${platform}-musl/cairn`));
  // With webpack, Next.js traces only the bundle, where @vercel/nft recognizes nothing but a plain `require`.
  __non_webpack_require__("path").join(process.cwd(), "node_modules/cairn-kv/package.json");
  __non_webpack_require__("path").join(process.cwd(), "node_modules/cairn-kv/lib/cairn");
  __non_webpack_require__("path").join(process.cwd(), `node_modules/@cairn-kv/${any}/package.json`);
  __non_webpack_require__("path").join(process.cwd(), `node_modules/@cairn-kv/${any}/cairn`);
}
