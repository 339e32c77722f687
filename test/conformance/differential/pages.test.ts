// The plain HTTP pages of the client port: health, probes, version, metrics.

import { expect } from "bun:test";
import { needs } from "../../support/marks.ts";
import { familiesThatDiffer } from "../../support/metric-families.ts";
import { type Cases, differentialArea, subjectIsReference } from "./harness.ts";
import type { Json } from "./plain.ts";
import type { Side } from "./side.ts";

async function gets(side: Side, ...paths: string[]): Promise<void> {
  for (const path of paths) await side.request(path, { method: "GET" });
}

/** What each kind of member wrote. */
const metricPages = new Map<string, string>();
/** Samples that must agree exactly once both have done the same. */
const sampledNames = [
  "etcd_mvcc_put_total",
  "etcd_mvcc_delete_total",
  "etcd_debugging_mvcc_keys_total",
  "etcd_debugging_mvcc_watcher_total",
  "etcd_server_has_leader",
  "etcd_server_is_leader",
];

function metricsOf(text: string): Json {
  const samples: Record<string, string> = {};
  for (const [, name, value] of text.matchAll(/^([a-z_]+) (\S+)$/gm)) samples[name!] = value!;
  return {
    samples: Object.fromEntries(sampledNames.map((name) => [name, samples[name] ?? "absent"])),
    handled: /^grpc_server_handled_total\{grpc_code="OK",grpc_method="Put",.*\} [1-9]/m.test(text),
  };
}

const cases: Cases = {
  health: async (side) => {
    await gets(
      side,
      "/health",
      "/health?serializable=true",
      "/health?serializable=false",
      "/health?exclude=NOSPACE",
      "/health?exclude=NOSPACE&exclude=CORRUPT&serializable=true",
      "/health/",
    );
    for (const method of ["POST", "HEAD", "OPTIONS", "DELETE"]) {
      await side.request("/health", { method });
    }
  },
  probes: async (side) => {
    await gets(
      side,
      "/livez",
      "/livez?verbose",
      "/livez/serializable_read",
      "/livez/serializable_read?verbose",
      "/livez?exclude=serializable_read",
      "/livez?exclude=nosuch",
      "/livez/nosuch",
      "/livez/linearizable_read",
      "/readyz",
      "/readyz?verbose",
      "/readyz?verbose=true",
      "/readyz?verbose&exclude=data_corruption",
      "/readyz?exclude=linearizable_read&exclude=nosuch",
      "/readyz/data_corruption",
      "/readyz/linearizable_read",
      "/readyz/serializable_read",
      "/readyz/non_learner",
      "/readyz/nosuch",
    );
    for (const method of ["POST", "HEAD", "OPTIONS"]) {
      await side.request("/livez", { method });
      await side.request("/readyz", { method });
    }
  },
  version: async (side) => {
    await gets(side, "/version");
    await side.request("/version", { method: "POST" });
    await side.request("/version", { method: "HEAD" });
  },
  metrics: async (side) => {
    await side.put(side.key("a"), "1");
    await side.put(side.key("b"), "1");
    await side.remove({ key: side.key("a") });
    const bodyOf = (text: string) => {
      metricPages.set(side.member.kind, text);
      return metricsOf(text);
    };
    await side.request("/metrics", { method: "GET", bodyOf });
  },
};

differentialArea("pages", cases);

const testPages = needs("etcd", { "cairn as the subject": !subjectIsReference }).test;

testPages("a single member has every family of metrics that etcd has", () => {
  const [etcdPage, page] = [metricPages.get("etcd"), metricPages.get("cairn")];
  // The cases above fetch both pages.
  expect(etcdPage).toBeDefined();
  expect(page).toBeDefined();
  expect(familiesThatDiffer(etcdPage, page)).toEqual([]);
});

/** Go's shortest format of a float, which has an exponent from a million on and below 0.0001. */
const GO_NUMBER =
  /^(-?(0|[1-9]\d{0,5})(\.(?!0000)\d*[1-9])?|-?[1-9]\d{0,5}\.\d*[1-9]|-?[1-9](\.\d*[1-9])?e(\+(0[6-9]|[1-9]\d+)|-(0[5-9]|[1-9]\d+))|[+-]Inf|NaN)$/;

/** Returns the lines of each family without help texts, values and the labels that differ by member. */
function layoutsOf(page: string): Map<string, string[]> {
  const layouts = new Map<string, string[]>();
  for (const family of page.split(/^(?=# HELP )/m)) {
    const lines = family
      .trimEnd()
      .replace(/^(# HELP \S+) .*/, "$1")
      .replace(/^([^#].*) \S+$/gm, "$1")
      .replace(/(Local|Remote|server_id|action|\w+_version)="[^"]*"/g, "$1")
      .split("\n");
    layouts.set(lines[0].split(" ")[2], lines);
  }
  return layouts;
}

testPages("the lines of /metrics are etcd's, apart from help texts and values", () => {
  const layouts = layoutsOf(metricPages.get("cairn"));
  const shared = [...layoutsOf(metricPages.get("etcd"))].filter(([name]) => layouts.has(name));
  expect(shared.length).toBeGreaterThan(80);
  for (const [name, lines] of shared) {
    const own = new Set(layouts.get(name));
    expect(layouts.get(name).slice(0, 2)).toEqual(lines.slice(0, 2));
    // etcd 3.5 also measures the requests to its v2 store.
    expect(lines.filter((line) => !own.has(line) && !line.includes('version="v2"'))).toEqual([]);
  }
  for (const page of metricPages.values()) {
    const samples = page
      .trimEnd()
      .split("\n")
      .filter((line) => !line.startsWith("#"));
    expect(samples.filter((line) => !GO_NUMBER.test(line.split(" ").at(-1)))).toEqual([]);
  }
});

testPages(
  "a search for one of etcd's metrics finds no comment that it would not find in etcd",
  () => {
    const [etcdPage, page] = [metricPages.get("etcd"), metricPages.get("cairn")];
    const comments = page.split("\n").filter((line) => line.startsWith("#"));
    for (const name of layoutsOf(etcdPage).keys()) {
      const found = comments.filter((line) => line.includes(name));
      expect(found.filter((line) => new RegExp(`${name} [-+\\d]`).test(line))).toEqual([]);
      expect(found.filter((line) => !etcdPage.includes(`# TYPE ${line.split(" ")[2]} `))).toEqual(
        [],
      );
    }
  },
);
