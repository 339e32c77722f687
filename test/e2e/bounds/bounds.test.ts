import { expect, test } from "bun:test";
import { join } from "node:path";
import { long } from "../../support/marks.ts";
import { BROKEN_VARIANTS } from "./broken-variants.ts";
import { coverageViolations, type Violation } from "./check.ts";
import { MeasuredMember } from "./measured-member.ts";
import { allCases, servedRoutes } from "./routes.ts";
import { withCounters } from "./work-meter.ts";

/** With so many forced collections and so much cold code, these threads cost more than they save. */
const ENGINE_OPTIONS = {
  BUN_JSC_numberOfGCMarkers: "1",
  BUN_JSC_useConcurrentGC: "0",
  BUN_JSC_useFTLJIT: "0",
};

async function violations(...flags: string[]): Promise<Violation[]> {
  const command = [process.execPath, join(import.meta.dir, "main.ts"), "--json", ...flags];
  const child = Bun.spawn(command, {
    env: { ...process.env, ...ENGINE_OPTIONS },
    stderr: "inherit",
  });
  return child.stdout.json();
}

test("every RPC and every HTTP route has a case", async () => {
  const member = new MeasuredMember(0);
  await member.start();
  const routes = await servedRoutes(member);
  const cases = allCases();
  expect(coverageViolations(routes, cases)).toEqual([]);
  for (const route of ["/etcdserverpb.KV/Txn", "POST /v3/kv/txn", "DELETE /kv/*", "GET /metrics"]) {
    const others = cases.filter((each) => each.route !== route);
    expect(coverageViolations(routes, others)).toMatchObject([{ subject: route }]);
  }
});

test.each([
  "for (let i = 0; i < items.length; i++) sum += items[i];",
  "for (const item of items) if (item > 0) sum += item; else sum--;",
  "let i = 0; while (i < items.length) sum += items[i++];",
  "let i = 0; do { sum += items[i++]; } while (i < items.length);",
  "sum = items.reduce((a, b) => a + b);",
  "function add(a, b) { return a + b; } sum = items.reduce(add);",
  "const [...copy] = [...items]; sum = copy.length;",
  "sum = new Set(items).size * 100;",
])("the meter counts each item in: %s", (statement) => {
  const source = `function run(items) { let sum = 0; ${statement} return sum; }`;
  const code = withCounters(new Bun.Transpiler().transformSync(source));
  const meter = {
    operations: 0,
    created(value) {
      meter.operations += value.length ?? value.size;
      return value;
    },
  };
  const items = Array.from({ length: 100 }, (_, i) => i + 1);
  const result = (text: string) => new Function("$meter", `${text}; return run;`)(meter)(items);
  expect(result(code)).toBe(result(source));
  expect(meter.operations).toBeWithin(100, 105);
});

long.test.concurrent(
  "no request makes a turn, or the memory held, grow with the size",
  async () => {
    const found = await violations();
    expect(found.map(({ subject, detail }) => `${subject}: ${detail}`).join("\n\n")).toBe("");
  },
);

long.test.concurrent("the check finds every fault that is put into the source", async () => {
  const only = BROKEN_VARIANTS.map(({ subject }) => `^${RegExp.escape(subject)}$`).join("|");
  const found = await violations("--broken", "--only", only);
  const missed = BROKEN_VARIANTS.filter(
    ({ rule, subject }) => !found.some((each) => each.rule === rule && each.subject === subject),
  );
  expect(missed.map(({ name }) => name)).toEqual([]);
});
