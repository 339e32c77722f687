// Every script of package.json works as the first command in a fresh clone.

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { repositoryDirectory } from "../support/reference.ts";
import { layers } from "./layers.ts";

test("a script that needs installed packages installs them first", () => {
  const { scripts } = JSON.parse(readFileSync(join(repositoryDirectory, "package.json"), "utf8"));
  const wrong = Object.values<string>(scripts).filter((script) => {
    const needsNodeOnly = /^node [^&|;]+$/.test(script);
    return !needsNodeOnly && !/^node build\/setup.mjs (--member |--build )?&& /.test(script);
  });
  expect(wrong).toEqual([]);
});

test("every installed package has a version of the lock file, whichever program installed it", () => {
  const read = (path) => JSON.parse(readFileSync(join(repositoryDirectory, path), "utf8"));
  const idOf = (path, { version }) => `${path.split("node_modules/").at(-1)}@${version}`;
  const locked = Object.entries(read("package-lock.json").packages).map((entry) => idOf(...entry));
  const installed = ["*", "@*/*"]
    .flatMap((name) => [
      ...new Bun.Glob(`node_modules/${name}/package.json`).scanSync(repositoryDirectory),
    ])
    .map((path) => idOf(dirname(path), read(path)));
  expect(installed).not.toEqual([]);
  expect(installed.filter((id) => !locked.includes(id))).toEqual([]);
});

test("`npm start` installs every package that a member imports", () => {
  const setup = readFileSync(join(repositoryDirectory, "build", "setup.mjs"), "utf8");
  const [, list] = /OF_MEMBER = (\[.*\]);/.exec(setup)!;
  const imported = Object.values(layers).flatMap(({ packages }) => packages);
  const names = new Set(imported.map((name) => name.split("/")[0]!));
  expect(JSON.parse(list!)).toEqual(["bun", ...names].sort());
});
