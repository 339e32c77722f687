// The files in deploy/ name flags, variables, ports and an image: all of them must exist in this version.

import { afterAll, expect } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { START_ENVIRONMENT } from "../../../src/base/start-environment.ts";
import { parseArguments } from "../../../src/cli/member/parse-arguments.ts";
import { makeConfig } from "../../../src/member/settings/config.ts";
import { ConfigProblem } from "../../../src/member/settings/config-problem.ts";
import { hasSchemas, schemaError } from "../../conformance/kubernetes/schemas.ts";
import { long } from "../../support/marks.ts";
import { complaints } from "../../support/other-program.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { newDirectory, removeServerDirectories, start } from "../../support/server-process.ts";

const { test } = long;

const root = join(import.meta.dir, "..", "..", "..");
const systemd = join(root, "deploy", "systemd");
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

interface Container {
  readonly image: string;
  readonly command: readonly string[];
  readonly resources?: { readonly limits: { readonly memory: string } };
  readonly livenessProbe?: { readonly httpGet: { readonly path: string } };
}
interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly spec: {
    readonly containers?: readonly Container[];
    readonly template?: { readonly spec: { readonly containers: readonly Container[] } };
  };
}

function manifestsOf(file: string): Manifest[] {
  const text = readFileSync(join(root, "deploy", file), "utf8");
  const parsed = Bun.YAML.parse(text) as Manifest | Manifest[];
  return Array.isArray(parsed) ? parsed : [parsed];
}

function containersOf(file: string): Container[] {
  return manifestsOf(file).flatMap(
    (each) => each.spec.containers ?? each.spec.template?.spec.containers ?? [],
  );
}

const FLY = Bun.TOML.parse(readFileSync(join(root, "deploy", "cloud", "fly.toml"), "utf8"));

function flyContainer(): Container {
  const resources = { limits: { memory: FLY.vm[0].memory } };
  return { image: FLY.build.image, command: FLY.processes.app.split(" "), resources };
}

const WRANGLER = Bun.TOML.parse(
  readFileSync(join(root, "deploy", "cloud", "cloudflare", "wrangler.toml"), "utf8"),
);

function cloudflareContainer(): Container {
  const [{ image, instance_type }] = WRANGLER.containers;
  const [path, ...flags] = WRANGLER.vars.COMMAND;
  const resources = { limits: { memory: { basic: "1Gi" }[instance_type] } };
  return { image, command: [path.replace("/usr/local/bin/", ""), ...flags], resources };
}

const WITH_DISK = ["kubernetes/static-pod.yaml", "kubernetes/statefulset.yaml"];
const MANIFESTS = [...WITH_DISK, "kubernetes/deployment.yaml"];
const WITHOUT_DISK = {
  "kubernetes/deployment.yaml": containersOf("kubernetes/deployment.yaml")[0]!,
  "cloud/cloud-run.yaml": containersOf("cloud/cloud-run.yaml")[0]!,
  "cloud/fly.toml": flyContainer(),
  "cloud/cloudflare/wrangler.toml": cloudflareContainer(),
};
const CONTAINERS = [
  ...WITH_DISK.map((file) => [file, containersOf(file)[0]!] as const),
  ...Object.entries(WITHOUT_DISK),
];

test.each(CONTAINERS)("%s starts this version with its flags", (_file, container) => {
  expect(container.image).toMatch(/^(?:[\w.-]+\/)*[\w-]+:v[\d.]+$/);
  expect(container.image).toEndWith(`:v${version}`);
  const [program, ...flags] = container.command;
  expect(program).toBe("etcd");
  expect(parseArguments(flags)).not.toBeInstanceOf(ConfigProblem);
});

test.each(MANIFESTS)("%s has a writable directory for temporary files", (file) => {
  const [{ env = [], volumeMounts = [] }] = containersOf(file);
  const directory = env.find(({ name }) => name === "TMPDIR")?.value ?? "/tmp";
  const writable = volumeMounts.filter(({ readOnly }) => !readOnly);
  expect(writable.map(({ mountPath }) => mountPath)).toContain(directory);
});

test.each(Object.entries(WITHOUT_DISK))("the limits of %s fit each other", (_file, container) => {
  const config = makeConfig(parseArguments(container.command.slice(1)).given).config;
  const memoryBytes =
    Number(/^(\d+)(?:Gi|gb)$/.exec(container.resources!.limits.memory)![1]) * 2 ** 30;
  expect(config["memory-limit"]).toBeWithin(1, memoryBytes);
  expect(config["quota-backend-bytes"]).toBeWithin(1, memoryBytes / 4 + 1);
  expect(config["auto-compaction-retention"]).toBe("1m");
  expect([config["archive-sync"], config["compact-when-full"]]).toEqual([true, true]);
  // A replaced instance fails the other checks, and must not be restarted.
  expect(container.livenessProbe?.httpGet.path ?? "/livez").toBe("/livez");
});

test("the service monitor selects one service of the StatefulSet, at its port for metrics", () => {
  const [{ spec }] = manifestsOf("kubernetes/service-monitor.yaml");
  const ports = manifestsOf("kubernetes/statefulset.yaml")
    .filter(
      ({ kind, metadata }) =>
        kind === "Service" && Bun.deepMatch(spec.selector.matchLabels, metadata.labels),
    )
    .flatMap((service) => service.spec.ports.filter(({ name }) => name === spec.endpoints[0].port));
  expect(ports).toHaveLength(1);
  const [{ command }] = containersOf("kubernetes/statefulset.yaml");
  expect(command).toContain(`--listen-metrics-urls=http://0.0.0.0:${ports[0].port}`);
});

long.needs("docker-compose").test("Compose accepts its file, but not without a secret", () => {
  const command = [
    "docker-compose",
    "--file",
    "deploy/container/compose.yaml",
    "config",
    "--quiet",
  ];
  expect(complaints(["env", "JOIN_SECRET=secret", ...command], root)).toBe("");
  expect(complaints(command, root)).toContain("set JOIN_SECRET in .env");
});

test("every service of fly.toml names a process, as flyctl requires", () => {
  expect(FLY.services.map(({ processes }) => processes)).toEqual([Object.keys(FLY.processes)]);
});

test("the on-demand unit has limits, and compacts before it exits", () => {
  const unit = readFileSync(join(systemd, "etcd-on-demand.service"), "utf8");
  const numberOf = (name: string, suffix = "") =>
    Number(new RegExp(`${name}=(\\d+)${suffix}\\s`).exec(unit)![1]);
  expect(numberOf("COMPACTION_RETENTION", "m")).toBeLessThan(numberOf("IDLE_EXIT", "m"));
  expect(numberOf("QUOTA_BACKEND_BYTES")).toBeLessThanOrEqual(numberOf("MemoryMax", "G") * 2 ** 28);
});

afterAll(removeServerDirectories);

for (const [file, { command }] of Object.entries(WITHOUT_DISK)) {
  test.concurrent(`the member of ${file} goes on where the last one was killed`, async () => {
    const archive = `file://${newDirectory()}`;
    for (const status of [404, 200]) {
      const url = `127.0.0.1:${await freePort()}`;
      const own = command
        .slice(1)
        .filter((flag) => !flag.startsWith("--archive-endpoint"))
        .map((flag) => flag.replace(/(?:s3|gs):.*/, archive).replace("0.0.0.0:2379", url))
        .map((flag) => flag.replace("0.0.0.0:2381", "127.0.0.1:0"));
      const member = await start([
        ...own,
        `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
      ]);
      expect((await fetch(`http://${url}/kv/greeting`)).status).toBe(status);
      const put = await fetch(`http://${url}/kv/greeting`, { method: "PUT", body: "hello" });
      expect(put.ok).toBe(true);
      member.signal("SIGKILL");
      await member.ended;
    }
  });
}

test("image and unit give a member the environment that it would give itself", () => {
  const settings = Object.entries(START_ENVIRONMENT).map(([name, value]) => `${name}=${value}`);
  const image = readFileSync(join(root, "deploy", "container", "Dockerfile"), "utf8");
  expect(image).toContain(`\nENV ${settings.join(" ")}\n`);
  for (const name of ["etcd.service", "etcd-on-demand.service"]) {
    const unit = readFileSync(join(systemd, name), "utf8");
    expect(unit).toContain(`\nEnvironment=${settings.join(" ")}\n`);
  }
});

test("the unit never restarts a member that waits, and limits its callers' wait to more than a stop", () => {
  const unit = readFileSync(join(systemd, "etcd.service"), "utf8");
  const setting = (name) => new RegExp(`^${name}=(.*)`, "m").exec(unit)[1];
  expect(setting("TimeoutStartSec")).toBe("infinity");
  expect(Number(setting("JobRunningTimeoutSec"))).toBeGreaterThan(
    Number(setting("TimeoutStopSec")),
  );
});

long.needs("shellcheck").test("shellcheck finds nothing in the scripts", () => {
  const engines = [...new Bun.Glob("test/soak/engines/**/*.sh").scanSync(root)];
  const scripts = [
    ...new Bun.Glob("build/release/**/*.sh").scanSync(root),
    "deploy/systemd/install.sh",
    "deploy/systemd/recover.sh",
    "test/e2e/deploy/stand-ins.sh",
    ".ci/run",
    ".ci/bun-only",
    ".ci/portable",
    ".ci/checkers",
    ".ci/delay-archive",
    ...engines,
  ];
  expect(complaints(["shellcheck", ...scripts], root)).toBe("");
});

long.needs("actionlint").describe("the forge workflows", () => {
  test("pass actionlint", () => {
    const workflows = [
      ...new Bun.Glob("*.yml").scanSync({
        cwd: join(root, ".github", "workflows"),
        absolute: true,
      }),
    ];
    expect(workflows).not.toBeEmpty();
    expect(complaints(["actionlint", ...workflows], root)).toBe("");
  });
});

long.needs("systemd-analyze").test("systemd knows every line of the units", () => {
  const work = mkdtempSync(join(tmpdir(), "cairn-unit-"));
  try {
    const names = ["etcd.service", "etcd-on-demand.service", "etcd-on-demand.socket"];
    for (const name of names) {
      const unit = readFileSync(join(systemd, name), "utf8");
      // The program has to exist, and need not be ours.
      writeFileSync(join(work, name), unit.replace(/^ExecStart=.*/m, "ExecStart=/bin/true"));
    }
    const paths = names.map((name) => join(work, name));
    expect(complaints(["systemd-analyze", "verify", ...paths], work)).toBe("");
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
});

long.needs("logrotate").test("logrotate rotates every log but the audit log", () => {
  const directory = newDirectory();
  const rule = readFileSync(join(systemd, "etcd.logrotate"), "utf8");
  writeFileSync(join(directory, "rule"), rule.replaceAll("/var/log/etcd", directory), {
    mode: 0o644,
  });
  const prefixes = [..."audit-2027-02"].map((_, at) => "audit-2027-02".slice(0, at + 1));
  const names = ["etcd", ...prefixes, ...prefixes.map((each) => `${each}x`)];
  for (const name of [...names, "audit-2027-02-03T12-00-00.000"])
    writeFileSync(join(directory, `${name}.log`), "line\n");
  const said = complaints(["logrotate", "--debug", "--state", "/dev/null", "rule"], directory);
  const considered = [...said.matchAll(/^considering log .*\/([^*\n]*)\.log$/gm)].map(
    ([, name]) => name,
  );
  expect(considered.sort()).toEqual(names.filter((name) => name !== "audit").sort());
  expect(said).not.toContain("error:");
});

long.needs({ "the schemas of Kubernetes": hasSchemas }).test.each(MANIFESTS)(
  "%s fits the schemas of Kubernetes",
  async (file) => {
    for (const manifest of manifestsOf(file)) expect(await schemaError(manifest)).toBe("");
  },
);
