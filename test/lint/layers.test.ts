// Imports follow the table in layers.ts, types included; other folders are seen through their doors.

import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path/posix";
import { repositoryDirectory } from "../support/reference.ts";
import {
  archiveFolders,
  exceptions,
  innerDoors,
  layers,
  openFolders,
  serverFolders,
  storageFolders,
} from "./layers.ts";
import { isTestSupport, sourceFiles } from "./source-files.ts";
import { codeOf, type ImportOf, importsOf } from "./source-text.ts";

const readmeLinesMax = 60;

interface Found extends ImportOf {
  readonly path: string;
}

const found: Found[] = sourceFiles("src", { tests: true }).flatMap(({ path, text }) =>
  importsOf(text).map((each) => ({ ...each, path })),
);
const product = found.filter(({ path }) => !isTestSupport(path));

const innermostFirst = Object.keys(layers).sort((left, right) => right.length - left.length);

/** Returns the layer that a file of src belongs to, or an empty string. */
function folderOf(path: string): string {
  return innermostFirst.find((folder) => path.startsWith(`src/${folder}/`)) ?? "";
}

function isExcepted(path: string, from: string): boolean {
  return exceptions.some((each) => each.path.test(path) && each.imports.test(from));
}

/** The file of src an import names, or null for a package. */
function targetOf({ path, from }: Found): string | null {
  return from.startsWith(".") ? join(dirname(path), from) : null;
}

function at({ path, line, from }: Found): string {
  return `${path}:${line} imports ${from}`;
}

test("every source file belongs to a layer", () => {
  const files = sourceFiles("src", { tests: true, generated: true });
  expect(files.map(({ path }) => path).filter((path) => folderOf(path) === "")).toEqual([]);
});

test("the top-level folders do not depend on each other in a cycle", () => {
  const top = (folder: string) => folder.split("/")[0]!;
  let edges = Object.entries(layers)
    .flatMap(([from, { folders }]) => Object.keys(folders).map((to) => [top(from), top(to)]))
    .filter(([from, to]) => from !== to);
  // Removing every edge to a folder without dependencies eventually leaves only cycles.
  for (let before = -1; before !== edges.length;) {
    before = edges.length;
    const dependents = new Set(edges.map(([from]) => from));
    edges = edges.filter(([, to]) => dependents.has(to));
  }
  expect(edges).toEqual([]);
});

test("folders import only lower folders", () => {
  const wrong = product.filter((each) => {
    const target = targetOf(each);
    if (target === null) return false;
    const [from, to] = [folderOf(each.path), folderOf(target)];
    if (from === to || to === "base" || isExcepted(each.path, each.from)) return false;
    const use = layers[from]?.folders[to];
    return use === undefined || (use === "types" && !each.typeOnly);
  });
  expect(wrong.map(at)).toEqual([]);
});

test.each([
  ["server", serverFolders],
  ["storage", storageFolders],
  ["archive", archiveFolders],
])("folders of the %s import only from those above them in their list", (name, folders) => {
  const place = (path: string) => {
    const [, layer, folder, file] = path.split("/");
    return layer === name && file !== undefined ? folders.indexOf(folder!) : null;
  };
  const files = product.filter(({ path }) => place(path) !== null);
  expect(files.filter(({ path }) => place(path) === -1).map(at)).toEqual([]);
  const wrong = files.filter((each) => {
    const target = targetOf(each);
    if (target === null || !target.startsWith(`src/${name}/`)) return false;
    return (place(target) ?? folders.length) > place(each.path)!;
  });
  expect(wrong.map(at)).toEqual([]);
});

test("imports stay inside src and name files", () => {
  const wrong = product.filter((each) => {
    const target = targetOf(each);
    return target !== null && !(target.startsWith("src/") && /\.(tsx?|json)$/.test(target));
  });
  expect(wrong.map(at)).toEqual([]);
});

test("packages and platform modules only where the table has them", () => {
  const wrong = product.filter((each) => {
    if (targetOf(each) !== null || isExcepted(each.path, each.from)) return false;
    const allowed = layers[folderOf(each.path)]?.packages ?? [];
    return !allowed.some((name) => each.from === name || each.from.startsWith(`${name}/`));
  });
  expect(wrong.map(at)).toEqual([]);
});

test("the platform of io is only named by the composition roots", () => {
  const wrong = product.filter((each) => {
    const isPlatform = targetOf(each)?.startsWith("src/io/bun/") ?? false;
    return isPlatform && !/^src\/(cli|member|storage\/system|io\/bun)\//.test(each.path);
  });
  expect(wrong.map(at)).toEqual([]);
});

test("a member leaves the process to its host", () => {
  const wrong = sourceFiles("src/member").filter(({ text }) =>
    /\bprocess\.(?!platform)/.test(codeOf(text)),
  );
  expect(wrong.map(({ path }) => path)).toEqual([]);
});

test("only the policy knows how a member is embedded", () => {
  const lower = product.filter(({ path }) => /^src\/(server|storage|archive)\//.test(path));
  const embedding = /^src\/base\/(embedding|control-protocol|archive-option|shared-quota)/;
  expect(lower.filter((each) => embedding.test(targetOf(each))).map(at)).toEqual([]);
  const readers = sourceFiles("src/member").filter(({ text }) =>
    /\bembedding\b(?!\.ts|-messages|\?:)/.test(codeOf(text)),
  );
  expect(readers.map(({ path }) => path)).toEqual(["src/member/policy.ts"]);
});

test("other folders are imported through their index.ts", () => {
  const wrong = product.filter((each) => {
    const target = targetOf(each);
    if (target === null) return false;
    const to = folderOf(target);
    if (folderOf(each.path) === to || openFolders.has(to)) return false;
    return target !== `src/${to}/index.ts` && !innerDoors.has(target);
  });
  expect(wrong.map(at)).toEqual([]);
});

test("product files do not import tests", () => {
  const wrong = product.filter((each) => {
    const target = targetOf(each);
    return target !== null && (isTestSupport(target) || target.startsWith("test/"));
  });
  expect(wrong.map(at)).toEqual([]);
});

test("every folder has a short README and a door", () => {
  const wrong: string[] = [];
  for (const folder of Object.keys(layers)) {
    const root = join(repositoryDirectory, "src", folder);
    if (!sourceFiles(`src/${folder}`).length) continue;
    const readme = join(root, "README.md");
    if (!existsSync(readme)) wrong.push(`${folder} has no README.md`);
    else if (readFileSync(readme, "utf8").split("\n").length > readmeLinesMax + 1) {
      wrong.push(`${folder}/README.md is longer than ${readmeLinesMax} lines`);
    }
    const needsDoor = !openFolders.has(folder) && folder !== "cli";
    if (needsDoor && !existsSync(join(root, "index.ts"))) wrong.push(`${folder} has no index.ts`);
  }
  expect(wrong).toEqual([]);
});
