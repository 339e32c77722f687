/** Rows of the matrix that install the package, use it, and install it again from the lock file as CI would. */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { platformManifest, toJson } from "../../../build/package/manifests.ts";
import { TARGETS } from "../../../build/targets.ts";
import manifest from "../../../package.json" with { type: "json" };
import { repositoryDirectory as root } from "../../support/reference.ts";
import { filesOf, run } from "./commands.ts";
import { createProject, once, type Rows, runProgram } from "./matrix-project.ts";

interface Manager {
  /** A program that is installed already, or the package that has it with its path in node_modules. */
  readonly program: string | readonly [spec: string, path: string];
  readonly add: string[];
  /** Flags of `add` for optional dependencies, which may be for other platforms. */
  readonly optional: string[];
  readonly frozen: string[];
  /** Arguments that run a command of the project, such as `node` or `cairn`. */
  readonly exec: string[];
  /** Lets the package manager build a git dependency, and returns additional flags for `add`. */
  readonly allowGit?: (project: string, url: string) => string[];
}

const MANAGERS: Record<string, Manager> = {
  npm: {
    program: "npm",
    add: ["install"],
    optional: ["--save-optional"],
    frozen: ["ci", "--omit=dev"],
    exec: ["exec", "--no", "--"],
    allowGit(project) {
      writeFileSync(join(project, ".npmrc"), "allow-git=root\n");
      return [];
    },
  },
  pnpm: {
    program: ["pnpm@12.30.1", ".bin/pnpm"],
    add: ["add"],
    optional: ["--save-optional"],
    frozen: ["install", "--frozen-lockfile"],
    exec: ["exec"],
    allowGit(project, url) {
      writeFileSync(
        join(project, "pnpm-workspace.yaml"),
        `allowBuilds:\n  "cairn-kv@${url}": true\n`,
      );
      return [];
    },
  },
  "Yarn 1": {
    program: ["yarn@1.22.22", ".bin/yarn"],
    add: ["add"],
    optional: ["--optional", "--ignore-platform"],
    frozen: ["install", "--frozen-lockfile"],
    exec: ["exec", "--"],
  },
  "Yarn 4": {
    program: ["@yarnpkg/cli-dist@4.19.0", ".bin/yarn"],
    add: ["add"],
    optional: ["--optional"],
    frozen: ["install", "--immutable"],
    exec: ["exec"],
    allowGit(project, url) {
      writeFileSync(
        join(project, ".yarnrc.yml"),
        `approvedGitRepositories:\n  - "${url.replace("git+", "")}"\n`,
      );
      return [];
    },
  },
  Bun: {
    program: process.execPath,
    add: ["add"],
    optional: ["--optional"],
    frozen: ["install", "--frozen-lockfile"],
    exec: ["run"],
    allowGit: () => ["--trust"],
  },
};

function install(work: string, { program }: Manager): string {
  if (typeof program === "string") return program;
  const directory = createProject(work);
  run(directory, ["npm", "install", program[0]]);
  return join(directory, "node_modules", program[1]);
}

/** Returns an environment with the registry that npm uses, and with caches that are removed at the end. */
function environment(work: string): Record<string, string> {
  const registry = run(work, ["npm", "config", "get", "registry"]).trim();
  return {
    YARN_REGISTRY: registry,
    YARN_NPM_REGISTRY_SERVER: registry,
    YARN_ENABLE_TELEMETRY: "0",
    XDG_CACHE_HOME: join(work, "cache"),
    XDG_DATA_HOME: join(work, "data"),
    BUN_INSTALL_CACHE_DIR: join(work, "bun-cache"),
  };
}

/** Packs the manifest of another platform's package, as a team with several platforms would install it. */
function packOtherPlatform(work: string): string {
  const directory = join(work, "other-platform");
  mkdirSync(directory);
  const target = TARGETS.find((each) => each.os !== process.platform)!;
  writeFileSync(join(directory, "package.json"), toJson(platformManifest(manifest, target)));
  run(directory, ["npm", "pack"]);
  return filesOf(directory, ".tgz")[0]!;
}

export function installations(work: string, packed: () => string[]): Rows {
  const shared = once(() => environment(work));
  const otherPlatform = once(() => packOtherPlatform(work));
  const rows: Rows = {};
  for (const [name, manager] of Object.entries(MANAGERS)) {
    const program = once(() => install(work, manager));
    // Yarn 4 rejects the variable that Yarn 1 needs.
    const env = () => ({ ...shared(), ...(name !== "Yarn 1" && { YARN_REGISTRY: undefined }) });

    const check = (project: string, additions: string[][]) => {
      for (const args of additions) run(project, [program(), ...manager.add, ...args], env());
      rmSync(join(project, "node_modules"), { recursive: true, force: true });
      rmSync(join(project, ".pnp.cjs"), { force: true });
      run(project, [program(), ...manager.frozen], env());
      const exec = [program(), ...manager.exec];
      for (const file of ["main.mjs", "both.cjs"])
        runProgram(project, [...exec, "node", file], env());
      assert.match(run(project, [...exec, "cairn", "version"], env()), /cairn-\d/);
      rmSync(project, { recursive: true });
    };

    rows[`${name}, packed files`] = () => {
      const project = createProject(work);
      const [main, ...platforms] = [...packed().sort(), otherPlatform()].map((path) => {
        copyFileSync(path, join(project, basename(path)));
        return `./${basename(path)}`;
      });
      check(project, [[main!], [...manager.optional, ...platforms]]);
    };
    rows[`${name}, git`] = () => {
      const project = createProject(work);
      // Yarn 4 needs the name of the package, and a host, which git ignores for files.
      const url = `git+file://${name === "Yarn 4" ? "127.0.0.1" : ""}${root}`;
      const spec = name === "Yarn 4" ? `cairn-kv@${url}` : url;
      check(project, [[...(manager.allowGit?.(project, url) ?? []), spec]]);
    };
  }
  return rows;
}
