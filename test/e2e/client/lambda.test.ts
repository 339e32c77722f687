// Runs examples/webhook.mjs under AWS's runtime client, frozen between invocations and on a read-only file system.
import { expect } from "bun:test";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname } from "node:path";
import { mainManifest, platformManifest } from "../../../build/package/manifests.ts";
import { isOwn, PACKAGE_TARGETS, platformOf } from "../../../build/targets.ts";
import manifest from "../../../package.json" with { type: "json" };
import { signalFamily } from "../../support/driven-program.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { until } from "../../support/until.ts";
import { createProject } from "../../support/user-project.ts";
import { commandBlocksOf } from "../documents/command-blocks.ts";
import { SharedSite } from "./shared-site.ts";

/** The client's native addon needs an install script, so these two functions replace it. */
const ADDON = `
  const Module = require("node:module");
  const load = Module._load;
  const base = "http://" + process.env.AWS_LAMBDA_RUNTIME_API + "/2018-06-01/runtime/invocation/";
  const post = (path) => (id, body) => void fetch(base + id + path, { method: "POST", body });
  const addon = { done: post("/response"), error: post("/error") };
  Module._load = (name, ...rest) => (name.endsWith("rapid-client.node") ? addon : load(name, ...rest));`;
/** Runs its arguments. It needs a mount namespace of its own. */
const READ_ONLY = `
  for path in /tmp /dev/shm "$TMPDIR"; do mount --rbind "$path" "$path"; mount -o remount,bind,ro "$path"; done
  mount -o remount,bind,ro /
  cd "$LAMBDA_TASK_ROOT"
  exec "$@"`;

/** One execution environment, with its own runtime API. */
class Instance {
  /** Responds to the client's request for the next invocation. */
  #deliver = null;
  #result = null;
  #api = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: (request) => this.#respond(request),
  });

  /** `layer` stands for /opt. */
  constructor(project, { bucket, location }, layer = "/nonexistent") {
    const env = Object.assign({}, process.env, bucket.environment, {
      STORE: location,
      TMPDIR: tmpdir(),
      LAMBDA_TASK_ROOT: project,
      NODE_PATH: `${layer}/nodejs/node_modules:${project}`,
      _HANDLER: "webhook.handler",
      AWS_SESSION_TOKEN: "session",
      AWS_LAMBDA_RUNTIME_API: this.#api.url.host,
      AWS_LAMBDA_FUNCTION_MEMORY_SIZE: "1024",
      // Makes the client fetch its invocations without the addon.
      AWS_LAMBDA_NODEJS_USE_ALTERNATIVE_CLIENT_1: "true",
    });
    for (const name of ["FUNCTION_NAME", "FUNCTION_VERSION", "LOG_GROUP_NAME", "LOG_STREAM_NAME"])
      env[`AWS_LAMBDA_${name}`] = "test";
    const client = [
      "node",
      "-r",
      "./addon.cjs",
      realpathSync(Bun.which("aws-lambda-ric")),
      env._HANDLER,
    ];
    this.child = Bun.spawn(["unshare", "--mount", "sh", "-ec", READ_ONLY, "sh", ...client], {
      env,
      stdout: "inherit",
    });
  }

  async #respond(request) {
    if (request.url.endsWith("/next")) {
      return new Promise((resolve) => {
        this.#deliver = resolve;
      });
    }
    this.#result = await request.json();
    return new Response(null, { status: 202 });
  }

  async invoke(payload) {
    signalFamily(this.child.pid, "SIGCONT");
    await until(() => this.#deliver !== null);
    const headers = {
      "lambda-runtime-aws-request-id": crypto.randomUUID(),
      "lambda-runtime-deadline-ms": Date.now() + 30_000,
      "lambda-runtime-invoked-function-arn": "test",
    };
    this.#deliver(Response.json({ body: JSON.stringify(payload) }, { headers }));
    [this.#deliver, this.#result] = [null, null];
    await until(() => this.#deliver !== null && this.#result !== null);
    signalFamily(this.child.pid, "SIGSTOP");
    return this.#result.body ?? this.#result;
  }

  async [Symbol.asyncDispose]() {
    signalFamily(this.child.pid, "SIGKILL");
    await this.child.exited;
    this.#deliver?.(new Response());
    await this.#api.stop(true);
  }
}

long
  .needs("linux", "root", "unshare", "node", "aws-lambda-ric")
  .test("the example handles each webhook once", async () => {
    await using running = new AsyncDisposableStack();
    const project = running.adopt(await createProject(), (path) =>
      rmSync(path, { recursive: true }),
    );
    copyFileSync(`${repositoryDirectory}/examples/webhook.mjs`, `${project}/webhook.mjs`);
    writeFileSync(`${project}/addon.cjs`, ADDON);
    const site = running.use(new SharedSite(project));
    const tokens = new Set();
    site.bucket.onRequest = (_kind, { headers }) =>
      void tokens.add(headers.get("x-amz-security-token"));
    const instances = [0, 1, 2].map(() => running.use(new Instance(project, site)));

    for (let amount = 1; amount <= 10; amount++) {
      const deliver = (at) => instances[at % 3].invoke({ id: `e${amount}`, amount });
      expect((await Promise.all([amount, amount + 1].map(deliver))).sort()).toEqual([
        "duplicate",
        "handled",
      ]);
    }
    const [first] = instances;
    expect(await first.invoke({ id: "e0" })).toContain("integer amount");
    site.bucket.aheadMs = 5 * 3_600_000;
    expect(await first.invoke({ id: "e1", amount: 100 })).toBe("handled");
    expect([...tokens]).toEqual(["session"]);
    expect(await site.ctl("get", "total")).toBe("total\n155\n");
    expect(() => writeFileSync(`/proc/${first.child.pid}/cwd/file`, "")).toThrow("EROFS");
  });

/** Writes the two files of `npm pack` for this platform. That command itself would change the repository's manifest. */
async function writePackedFiles(built, directory) {
  const target = PACKAGE_TARGETS.find(isOwn);
  const [main, platform] = [`${built}/node_modules/cairn-kv`, `${built}/node_modules/platform`];
  mkdirSync(platform);
  renameSync(`${main}/lib/cairn`, `${platform}/cairn`);
  for (const [folder, name, packed] of [
    [main, "cairn-kv", mainManifest(manifest)],
    [platform, `cairn-kv-${platformOf(target)}`, platformManifest(manifest, target)],
  ]) {
    writeFileSync(`${folder}/package.json`, JSON.stringify(packed));
    const file = `${directory}/${name}-${manifest.version}.tgz`;
    await Bun.$`tar -chf ${file} -C ${dirname(folder)} ${basename(folder)}`;
  }
  return platformOf(target);
}

long.needs("linux", "root", "unshare", "node", "npm", "aws-lambda-ric", "esbuild").test.each([
  ["cjs", "js"],
  ["esm", "mjs"],
])("esbuild's %s bundle finds the package in a layer, or beside it", async (format, extension) => {
  await using running = new AsyncDisposableStack();
  const remove = (path) => rmSync(path, { recursive: true });
  const built = running.adopt(await createProject(), remove);
  const project = running.adopt(mkdtempSync(`${tmpdir()}/cairn-function-`), remove);
  const root = running.adopt(mkdtempSync(`${tmpdir()}/cairn-lambda-`), remove);
  const [task, layer] = [`${root}/task`, `${root}/opt`];
  writeFileSync(`${project}/package.json`, "{}");
  const platform = await writePackedFiles(built, project);
  const [{ text: install }] = commandBlocksOf("docs/guides/lambda.md");
  const npm = { npm_config_offline: "true", npm_config_cache: `${built}/cache` };
  await Bun.$`sh -ec ${install.replace("linux-x64", platform)}`
    .cwd(project)
    .env({ ...process.env, ...npm })
    .quiet();
  renameSync(`${project}/layer`, layer);
  symlinkSync(`${built}/node_modules`, `${project}/node_modules`);

  copyFileSync(`${repositoryDirectory}/examples/webhook.mjs`, `${project}/webhook.mjs`);
  const flags = ["--bundle", "--platform=node", `--format=${format}`, "--log-level=error"];
  await Bun.$`esbuild ${project}/webhook.mjs ${flags} --outfile=${task}/webhook.${extension}`;
  writeFileSync(`${task}/addon.cjs`, ADDON);
  const site = running.use(new SharedSite(project));
  const invoke = (instance, id) => running.use(instance).invoke({ id, amount: 1 });

  const { errorMessage } = await invoke(new Instance(task, site), "e1");
  expect(errorMessage).toMatch(/cannot find the package cairn-kv.* layer/);
  expect(await invoke(new Instance(task, site, layer), "e1")).toBe("handled");
  symlinkSync(`${layer}/nodejs/node_modules`, `${task}/node_modules`);
  expect(await invoke(new Instance(task, site), "e1")).toBe("duplicate");
});
