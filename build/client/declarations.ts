/**
 * Writes the types of the libraries: one tree of declaration files, which `NAME.d.ts` and `NAME.d.cts` both export.
 * With a tree for each module system, a `Kv` from a CommonJS file would not be assignable to a `Kv` in an ES module.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

const root = join(import.meta.dir, "..", "..");
const source = join(root, "src");
/** Programs compile without a setting for `await using`. */
const DISPOSABLE = '/// <reference lib="esnext.disposable" />\n';
const SPECIFIER = /(\bfrom |\bimport\()"(\.[^"]+)\.ts"/g;

/** `entries` has a file below src for the name of each library, such as `client/public/index.ts`. */
export function writeDeclarations(entries: Record<string, string>, directory: string): void {
  const emitted = mkdtempSync(join(tmpdir(), "cairn-types-"));
  try {
    emit(Object.values(entries), emitted);
    const waiting = [...new Set(Object.values(entries))].map((entry) => entry.replace(/\.ts$/, ""));
    const done = new Set(waiting);
    for (const module of waiting) {
      const text = readFileSync(join(emitted, `${module}.d.ts`), "utf8");
      for (const [, , path] of text.matchAll(SPECIFIER)) {
        const target = join(dirname(module), path!);
        if (!done.has(target)) waiting.push(target);
        done.add(target);
      }
      const path = join(directory, "types", `${module}.d.ts`);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text.replace(SPECIFIER, '$1"$2.js"'));
    }
    // An ES module can import CommonJS with every setting of the compiler, but not the other way round.
    writeFileSync(join(directory, "types", "package.json"), '{ "type": "commonjs" }\n');
    for (const [name, entry] of Object.entries(entries)) {
      const text = `${DISPOSABLE}export * from "./types/${entry.replace(/\.ts$/, ".js")}";\n`;
      writeFileSync(join(directory, `${name}.d.ts`), text);
      writeFileSync(join(directory, `${name}.d.cts`), text);
    }
  } finally {
    rmSync(emitted, { recursive: true });
  }
}

/** Lets the compiler write the declarations of everything that the entries import. */
function emit(entries: readonly string[], directory: string): void {
  const settings = {
    extends: join(root, "tsconfig.json"),
    compilerOptions: {
      noEmit: false,
      declaration: true,
      emitDeclarationOnly: true,
      stripInternal: true,
      rootDir: source,
      outDir: directory,
      types: [join(root, "node_modules", "bun-types")],
    },
    include: [],
    files: entries.map((entry) => join(source, entry)),
  };
  const settingsPath = join(directory, "tsconfig.json");
  writeFileSync(settingsPath, JSON.stringify(settings));
  const compiler = join(root, "node_modules", "typescript", "bin", "tsc");
  const { exitCode, stdout } = Bun.spawnSync([process.execPath, compiler, "-p", settingsPath]);
  if (exitCode !== 0) throw new Error(`cannot write the type declarations: ${stdout}`);
}
