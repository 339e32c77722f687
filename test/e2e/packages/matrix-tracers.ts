/** Rows of the matrix that deploy only the files which a tracer has found, and run them on Node and on Bun. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { onFreePorts } from "../../../src/client/embed/free-ports.ts";
import { until } from "../../support/until.ts";
import { run } from "./commands.ts";
import { NEXT, NEXT_ENVIRONMENT } from "./matrix-loaders.ts";
import { once, type Rows, runProgram, SUCCESS } from "./matrix-project.ts";

/** Without the flag, Bun would look for a missing package in the registry. */
const RUNTIMES = { Node: ["node"], Bun: [process.execPath, "--no-install"] };

const CONNECT = "const kv = connect(process.env.CAIRN_URL), stop = () => {};";
const startWith = (call) => `const it = await ${call}, kv = it.connect(), stop = () => it.stop();`;
const ENTRIES = [
  ["cairn-kv", "open", 'const kv = await open("./store"), stop = () => {};'],
  ["cairn-kv/client", "connect", CONNECT],
  ["cairn-kv/client/fetch", "connect", CONNECT],
  ["cairn-kv/member", "startMember", startWith("startMember()")],
  ["cairn-kv/testing", "startCluster", startWith("startCluster({ members: 1 })")],
];

/** Returns a module with a function `use`, which writes a key through one entry of the package. */
function sourceOf([entry, name, setup], extension = "mjs") {
  const load =
    extension === "mjs"
      ? `import { ${name} } from "${entry}";`
      : `const { ${name} } = require("${entry}");`;
  return `${load}
    async function use() {
      ${setup}
      await kv.put("a", "1");
      await kv.close();
      await stop();
      return "${SUCCESS}";
    }\n`;
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

async function checkServer(cwd, cmd, variables, routes) {
  await onFreePorts(1, async ([port]) => {
    const address = { HOST: "127.0.0.1", HOSTNAME: "127.0.0.1", PORT: String(port) };
    const env = { ...process.env, ...NEXT_ENVIRONMENT, ...variables, ...address };
    await using server = Bun.spawn(cmd, { cwd, env, stdout: "ignore" });
    const url = `http://127.0.0.1:${port}`;
    await until(() => server.exitCode !== null || fetch(url).then(Boolean, () => false));
    for (const route of routes)
      assert.equal(await (await fetch(`${url}/${route}`)).text(), SUCCESS, route);
  });
}

/** Runs a member for the entries that only connect. */
function withMember(project, use) {
  return onFreePorts(1, async ([port]) => {
    const url = `http://127.0.0.1:${port}`;
    const flags = [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      "--listen-peer-urls=",
    ];
    const program = join(
      project,
      `node_modules/@cairn-kv/${process.platform}-${process.arch}/cairn`,
    );
    await using _member = Bun.spawn([program, "server", "--in-memory", ...flags], {
      stderr: "ignore",
    });
    await until(() =>
      fetch(`${url}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    await use(url);
  });
}

export function tracers(work: string, packed: () => string[]): Rows {
  const newDirectory = () => mkdtempSync(join(work, "traced-"));
  const projectWith = (...tools) =>
    once(() => {
      const project = newDirectory();
      write(join(project, "package.json"), "{}");
      run(project, ["npm", "install", "--ignore-scripts", "--no-audit", ...packed(), ...tools]);
      return project;
    });
  const moveAway = (output) => {
    const directory = newDirectory();
    renameSync(output, directory);
    return directory;
  };

  // Each entry is deployed alone, because another one could bring the files that it lacks.
  function nft(project) {
    const mains = ENTRIES.flatMap((entry) =>
      (entry[0].endsWith("/fetch") ? ["mjs"] : ["mjs", "cjs"]).map((extension) => {
        const main = `${entry[0].replaceAll("/", "-")}.${extension}`;
        write(join(project, main), `${sourceOf(entry, extension)} use().then(console.log);`);
        return main;
      }),
    );
    const trace = `import { nodeFileTrace } from "@vercel/nft";
      const cache = {};
      for (const main of ${JSON.stringify(mains)}) {
        console.log(...(await nodeFileTrace([main], { cache })).fileList);
      }`;
    write(join(project, "trace.mjs"), trace);
    const lists = run(project, ["node", "trace.mjs"]).split("\n");
    return mains.map((main, at) => {
      const directory = newDirectory();
      for (const file of lists[at].split(" ")) cpSync(join(project, file), join(directory, file));
      return { directory, main };
    });
  }

  const nitro = (preset) => (project) =>
    ENTRIES.map((entry) => {
      write(
        join(project, "nitro.config.ts"),
        'export default { compatibilityDate: "2026-01-01" };',
      );
      write(
        join(project, "routes/kv.ts"),
        `${sourceOf(entry)} export default defineEventHandler(use);`,
      );
      run(project, [
        process.execPath,
        "node_modules/nitropack/dist/cli/index.mjs",
        "build",
        `--preset=${preset}`,
      ]);
      return {
        directory: moveAway(join(project, ".output")),
        main: "server/index.mjs",
        routes: ["kv"],
      };
    });

  // A build takes a minute, so it has a route for every entry.
  const next = (bundler, serverExternalPackages) => (project) => {
    const config = { output: "standalone", serverExternalPackages };
    write(join(project, "next.config.mjs"), `export default ${JSON.stringify(config)};`);
    const handler =
      'export const dynamic = "force-dynamic"; export const GET = async () => new Response(await use());';
    for (const entry of ENTRIES)
      write(join(project, "app", entry[0], "route.js"), sourceOf(entry) + handler);
    const log = run(project, ["node_modules/.bin/next", "build", `--${bundler}`], NEXT_ENVIRONMENT);
    assert.doesNotMatch(log, /warn/i);
    const routes = ENTRIES.map(([name]) => name);
    return [{ directory: moveAway(join(project, ".next/standalone")), main: "server.js", routes }];
  };

  const rows = {};
  function addRows(name, project, deploy, runtimes = Object.keys(RUNTIMES)) {
    const deployments = once(() => deploy(project()));
    for (const runtime of runtimes) {
      rows[`traced by ${name}, on ${runtime}`] = () =>
        withMember(project(), async (url) => {
          const [all, hidden] = [deployments(), `${project()}.hidden`];
          // A bundle may contain the path of its project, which the machine of a deployment does not have.
          renameSync(project(), hidden);
          try {
            for (const { directory, main, routes } of all) {
              const [cmd, env] = [[...RUNTIMES[runtime], main], { CAIRN_URL: url }];
              if (routes === undefined) runProgram(directory, cmd, env);
              else await checkServer(directory, cmd, env, routes);
            }
          } finally {
            renameSync(hidden, project());
          }
        });
    }
  }

  const [nitroProject, nextProject] = [projectWith("nitropack@2.14.0"), projectWith(...NEXT)];
  addRows("nft", projectWith("@vercel/nft@1.11.23"), nft);
  addRows("Nitro for Node", nitroProject, nitro("node-server"));
  // The output of this preset calls `Bun.serve`.
  addRows("Nitro for Bun", nitroProject, nitro("bun"), ["Bun"]);
  for (const bundler of ["turbopack", "webpack"]) {
    addRows(`Next.js with ${bundler}, bundled`, nextProject, next(bundler, []));
    addRows(`Next.js with ${bundler}, external`, nextProject, next(bundler, ["cairn-kv"]));
  }
  return rows;
}
