// The alert rules and the dashboard in deploy/monitoring ask only for what a member exports.

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { testMetrics } from "../../../src/http/testing/metrics-page.ts";
import { long } from "../../support/marks.ts";
import { familiesOf } from "../../support/metric-families.ts";
import { complaints } from "../../support/other-program.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const directory = join(repositoryDirectory, "deploy", "monitoring");

/** Every name in an expression that a member could have written. */
const METRIC = /\b(?:etcd|cairn|grpc|process|go|os)_\w+/g;

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[];
}

interface Dashboard {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
}

/** Gives the labels of each family, with those that Prometheus adds. */
function exported(): Map<string, ReadonlySet<string>> {
  const { instruments, durations, probes, calls, render } = testMetrics();
  instruments.applySeconds.with("Put", "true").observe(1);
  const proof = { hasFailed: false, ageSeconds: 1 };
  instruments.archive = {
    lagSeconds: () => 0,
    proof: () => proof,
    isApart: () => false,
    isRestorable: () => true,
    isRetentionStalled: () => false,
    isCurrent: () => true,
  };
  instruments.clientRequests.with("unary", "3.5").increment();
  durations.observe(calls.methods[0]!, 1);
  probes.check("readyz", "non_learner", true);
  const names = new Map<string, ReadonlySet<string>>();
  for (const [name, { type, labels }] of familiesOf(render())) {
    const all = new Set([...labels, "job", "instance"]);
    names.set(name, all);
    if (type === "histogram")
      for (const end of ["bucket", "sum", "count"]) names.set(`${name}_${end}`, all);
  }
  return names;
}

function unknownNames(expressions: readonly string[]): string[] {
  const names = exported();
  return expressions.flatMap((expression) => {
    const bare = expression.replace(/\{[^}]*\}|\b(by|on) \([^)]*\)/g, "");
    const missing = (bare.match(METRIC) ?? []).filter((name) => !names.has(name));
    for (const [, name, selector] of expression.matchAll(/(\w+)\{([^}]*)\}/g)) {
      const labels = names.get(name!);
      for (const [, label] of selector!.matchAll(/(\w+) *[=!]/g)) {
        if (labels?.has(label!) === false) missing.push(`${name}{${label}}`);
      }
    }
    return missing;
  });
}

test("alert rules ask for metrics and labels that members export", () => {
  const text = readFileSync(join(directory, "alerts.yml"), "utf8");
  const rules = (Bun.YAML.parse(text) as Rules).groups.flatMap((group) => group.rules);
  expect(rules.length).toBeGreaterThan(10);
  expect(unknownNames(rules.map(({ expr }) => expr))).toEqual([]);
  expect(unknownNames(['rate(etcd_nothing_total{job="a"}[1m])'])).toEqual(["etcd_nothing_total"]);
});

test("the dashboard asks for metrics and labels that members export", () => {
  const text = readFileSync(join(directory, "dashboard.json"), "utf8");
  const { panels } = JSON.parse(text) as Dashboard;
  const expressions = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  expect(expressions.length).toBeGreaterThan(20);
  expect(unknownNames(expressions)).toEqual([]);
});

long.needs("promtool").test("promtool accepts the rules and their tests", () => {
  expect(complaints(["promtool", "check", "rules", "alerts.yml"], directory)).toBe("");
  expect(complaints(["promtool", "test", "rules", "alerts.test.yml"], directory)).toBe("");
});
