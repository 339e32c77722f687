// What a member with authentication shows to a client without a login.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { freePort, type Member, spawnMember, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";
import { MeasuredMember } from "../bounds/measured-member.ts";
import { servedRoutes } from "../bounds/routes.ts";

const PROBES = [
  ...["/health", "/livez", "/livez/serializable_read", "/readyz", "/readyz/data_corruption"],
  ...["/readyz/serializable_read", "/readyz/linearizable_read", "/readyz/disk"],
  "/readyz/non_learner",
];
const STATIC_FILES = [
  ...["/", "/api", "/api/page.js", "/api/page.css", "/openapi.json", "/console", "/console/*"],
  ...["/console/page.js", "/console/page.css", "/console/icon.svg"],
];
/** The pages that need no login. security.md has the same list. */
const PUBLIC_PAGES = {
  client: [...PROBES, ...STATIC_FILES, "/metrics", "/version", "/status", "/debug/vars"],
  metrics: [...PROBES, "/metrics"],
  peer: ["/health", "/version", "/members", "/downgrade/enabled"],
};
/** Every name that must stay private contains this word. */
const PRIVATE = "confidential";
const JOIN_TOKEN = `${PRIVATE}-join-token`;
/** Makes requests valid, so that they are only rejected for the missing login. */
const REQUESTS = {
  "POST /txn": { body: '{"then":[{"get":"a"}]}' },
  "PUT /locks/*": { query: "?id=1" },
  "DELETE /locks/*": { query: "?id=1" },
  "POST /copy/*": { query: "?to=b" },
  "POST /move/*": { query: "?to=b" },
  "POST /import": { query: "?no-header", body: '{"key":"a","value":"b"}' },
  "POST /restore": { query: "?size=4096" },
  "PUT /restore/*": { query: "?offset=0", body: "a" },
};
/** A name that is valid for a key, a lock and a restore. */
const NAME = "a".repeat(32);

let directory: string;
let member: Member;
let ports: Record<string, number>;
let routes: string[];

const post = (path: string, body: object) =>
  fetch(`${member.url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
const metrics = async (headers = {}) => (await fetch(`${member.url}/metrics`, { headers })).text();

async function login(name: string) {
  const { token } = await (await post("auth/authenticate", { name, password: PRIVATE })).json();
  return { authorization: token };
}

long.describe("without a login", () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "cairn-test-anonymous-"));
    const metricsPort = await freePort();
    const flags = [
      ...["--self-managed", "--initial-cluster-token", JOIN_TOKEN, "--bcrypt-cost=4"],
      ...[
        `--archive=file://${directory}/${PRIVATE}`,
        `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
      ],
      ...[`--audit-log=${directory}/audit`, `--audit-log-prefix=${PRIVATE}/`],
    ];
    member = await startMember({ kind: "cairn", flags, directory });
    ports = { ...member.ports, metrics: metricsPort };
    const model = new MeasuredMember(0);
    await model.start();
    // The gateway's routes are RPCs, for which the compiler requires a rule in src/server/methods.
    routes = (await servedRoutes(model)).filter((route) => /^[A-Z]+ \/(?!v3\/)/.test(route));
    routes.push("GET /members", "GET /downgrade/enabled");

    const quota = ["quota", "set", `${PRIVATE}/`, "1000", `--endpoints=${member.url}`];
    expect(await Bun.spawn([...cairnCommand("ctl"), ...quota], { stdout: "ignore" }).exited).toBe(
      0,
    );
    await post("kv/put", { key: btoa(`${PRIVATE}/a`), value: btoa(PRIVATE) });
    expect(await metrics()).toContain(`cairn_prefix_quota_limit_bytes{prefix="${PRIVATE}/"} 1000`);
    for (const name of ["root", PRIVATE]) await post("auth/user/add", { name, password: PRIVATE });
    await post("auth/user/grant", { user: "root", role: "root" });
    expect((await post("auth/enable", {})).status).toBe(200);
  }, TEST_MS);

  afterAll(async () => {
    await member?.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  test.each(Object.keys(PUBLIC_PAGES))("the %s port only serves the listed pages", async (side) => {
    const served: string[] = [];
    for (const route of routes) {
      const [method, path] = route.split(" ");
      const { query = "", body } = REQUESTS[route] ?? {};
      const url = `http://127.0.0.1:${ports[side]}${path.replace("*", NAME)}${query}`;
      const headers = { accept: path === "/" ? "text/html" : "*/*" };
      const response = await fetch(url, { method, body, headers, redirect: "manual" });
      const text = await response.text();
      expect([route, text.includes(PRIVATE)]).toEqual([route, false]);
      const needsLogin =
        response.status === 401 || (!response.ok && text.includes("user name is empty"));
      if (!needsLogin && text !== "404 page not found\n") served.push(route);
    }
    expect(served.sort()).toEqual(PUBLIC_PAGES[side].map((path) => `GET ${path}`).sort());
  });

  test("only root sees the prefixes of quotas in the metrics", async () => {
    const series = (prefix: string) => `cairn_prefix_quota_limit_bytes{prefix="${prefix}"} 1000`;
    expect(await metrics(await login("root"))).toContain(series(`${PRIVATE}/`));
    for (const headers of [{}, await login(PRIVATE), { authorization: "invalid" }]) {
      expect(await metrics(headers)).toContain(series("#1"));
    }
  });

  test("the log does not contain the join token", () => {
    expect(member.log()).toContain('"initial-cluster-token":"***"');
    expect(member.log()).not.toContain(JOIN_TOKEN);
  });

  test("a member without data does not name the archive that it cannot use", async () => {
    await member.stop();
    const flags = [
      ...[
        "--self-managed",
        "--initial-cluster-token=other",
        `--archive=file://${directory}/${PRIVATE}`,
      ],
      `--listen-metrics-urls=http://127.0.0.1:${ports.metrics}`,
    ];
    member = spawnMember(
      { kind: "cairn", flags },
      mkdtempSync(join(directory, "other-")),
      member.ports,
    );
    await until(() => member.log().includes(`${PRIVATE} contains another cluster`));
    const text = await (await fetch(`http://127.0.0.1:${ports.metrics}/readyz`)).text();
    expect(text).toBe("this member has no data: waiting for the archive (see the log)\n");
  });
});
