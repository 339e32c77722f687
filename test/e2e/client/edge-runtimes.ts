/** Runtimes without sockets, each of which runs the edge scenarios with the built package. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeFetchLibrary } from "../../../build/client/main.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";
import { PROGRAM as CHROMIUM, openBrowser } from "../console/browser.ts";

export const WORKERD = process.env.WORKERD ?? Bun.which("workerd");
const EDGE_RUNTIME = Bun.which("edge-runtime");

/** Installs the manifest and the fetch build. A bundler that chooses another build fails. */
export async function installPackage(directory) {
  const installed = join(directory, "node_modules", "cairn-kv");
  await writeFetchLibrary(join(installed, "lib"));
  copyFileSync(join(repositoryDirectory, "package.json"), join(installed, "package.json"));
  copyFileSync(join(import.meta.dir, "edge-scenarios.ts"), join(directory, "scenarios.ts"));
}

async function bundle(directory, main, settings, options) {
  const entry = join(directory, "main.ts");
  writeFileSync(entry, `import { respond, run } from "./scenarios.ts";\n${main}`);
  const define = { SETTINGS: JSON.stringify(settings) };
  await Bun.build({ entrypoints: [entry], outdir: directory, target: "node", define, ...options });
  return join(directory, "main.js");
}

async function serve(command, port, directory) {
  const child = new MemberProcess({ command, directory, logPath: join(directory, "runtime.log") });
  const url = `http://127.0.0.1:${port}/`;
  await until(() => fetch(url).then(Boolean, () => false));
  return {
    url,
    run: async (name) => (await fetch(`${url}?${new URLSearchParams({ name })}`)).text(),
    async [Symbol.asyncDispose]() {
      await child.kill();
    },
  };
}

/** Serves the `config.capnp` of a directory on a free port. */
export async function startWorkerd(directory) {
  const port = await freePort();
  const flags = [join(directory, "config.capnp"), `--socket-addr=http=127.0.0.1:${port}`];
  return serve([WORKERD, "serve", ...flags], port, directory);
}

/** The old compatibility date has no modules of Node and no `Buffer`. The Worker can reach only loopback. */
const WORKERD_CONFIG = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (
      modules = [(name = "main.js", esModule = embed "main.js")], compatibilityDate = "2024-01-01")),
    (name = "internet", network = (allow = ["127.0.0.1/32"])),
  ],
  sockets = [(name = "http", http = (), service = "main")],
);`;

export const RUNTIMES = {
  workerd: {
    program: WORKERD,
    async start(directory, settings) {
      const main = "export default { fetch: respond };";
      await bundle(directory, main, settings, { conditions: ["workerd"] });
      writeFileSync(join(directory, "config.capnp"), WORKERD_CONFIG);
      return startWorkerd(directory);
    },
  },

  edge: {
    program: EDGE_RUNTIME,
    async start(directory, settings) {
      const main = 'addEventListener("fetch", (each) => each.respondWith(respond(each.request)));';
      const options = { conditions: ["edge-light"], format: "iife" };
      const script = await bundle(directory, main, settings, options);
      const port = await freePort();
      const flags = ["--listen", "--host=127.0.0.1", `--port=${port}`];
      return serve([EDGE_RUNTIME, script, ...flags], port, directory);
    },
  },

  chromium: {
    program: CHROMIUM,
    async start(directory, settings) {
      const options = { target: "browser", format: "iife" };
      const path = await bundle(directory, "globalThis.run = run;", settings, options);
      const browser = await openBrowser();
      const page = await browser.newPage();
      await page.goto(settings.control);
      await page.addScriptTag({ path });
      return {
        run: (name) => page.evaluate((each) => globalThis.run(each), name),
        [Symbol.asyncDispose]: () => browser.close(),
      };
    },
  },
};
