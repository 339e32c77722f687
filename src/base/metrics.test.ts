import { expect, test } from "bun:test";
import { Counter, exponentialBuckets, Histogram, Labelled, MetricsRegistry } from "./metrics.ts";

test("histograms count up to and including their bounds", () => {
  const histogram = new Histogram(exponentialBuckets(1, 2, 3));
  for (const value of [0.5, 1, 1.5, 4, 5, 100]) histogram.observe(value);
  expect([...histogram.counts]).toEqual([2, 1, 1, 2]);
  expect([histogram.count, histogram.sum]).toEqual([6, 112]);
});

test("labelled series are kept apart, and bounded", () => {
  const series = new Labelled(() => new Counter(), 2);
  series.with("a", "b").increment();
  series.with("ab", "").increment(2);
  series.with("a", "b").increment();
  series.with("one", "too many").increment();
  expect([...series].map(([labels, { value }]) => [...labels, value])).toEqual([
    ["a", "b", 2],
    ["ab", "", 3],
  ]);
});

test("pages show numbers as Go does and leave empty families out", () => {
  const registry = new MetricsRegistry();
  const add = (name: string, ...values: number[]) =>
    registry.add({
      name,
      kind: "gauge",
      help: "Line\nbreak",
      labelNames: [],
      collect: () => values.map((value) => ({ labels: [], value })),
    });
  add("b", 1228800, 999999, 0.000001938, -1, 0.0001, 1e21, Number.POSITIVE_INFINITY);
  add("a");
  expect(registry.render()).toBe(
    "# HELP b Line\\nbreak\n# TYPE b gauge\n" +
      "b 1.2288e+06\nb 999999\nb 1.938e-06\nb -1\nb 0.0001\nb 1e+21\nb +Inf\n",
  );
  expect(() => add("b", 1)).toThrow("registered twice");
  expect(() => add("bad name", 1)).toThrow("bad metric name");
});

test("a page shows every change since the previous one", () => {
  const histogram = new Histogram([1]);
  const steps = [
    () => [{ labels: ["a"], value: 1 }],
    () => [{ labels: ["a"], value: 2 }],
    () => [{ labels: ["b"], value: 2 }],
    () => [
      { labels: ["a"], value: 2 },
      { labels: ["b"], value: 2 },
    ],
    () => [],
    () => [{ labels: ["b"], value: histogram }],
    () => {
      // This changes the count, but not the sum.
      histogram.observe(0);
      return [{ labels: ["b"], value: histogram }];
    },
    () => [{ labels: ["b"], value: new Histogram([2]) }],
  ];
  let samples = [];
  const createRegistry = () => {
    const registry = new MetricsRegistry();
    registry.add({ name: "m", kind: "gauge", help: "", labelNames: ["l"], collect: () => samples });
    return registry;
  };
  const registry = createRegistry();
  for (const step of steps) {
    samples = step();
    expect(registry.render()).toBe(createRegistry().render());
  }
});

test("pages that are rendered at the same time keep their own labels", () => {
  const registry = new MetricsRegistry();
  const collectFor = (labels) => () => labels.map((label) => ({ labels: [label], value: 1 }));
  const collect = collectFor(["secret1", "secret2", "secret3"]);
  registry.add({ name: "m", kind: "gauge", help: "", labelNames: ["l"], collect });
  const whole = registry.render();
  const paused = registry.texts();
  const start = `${paused.next().value}${paused.next().value}`;
  const hidden = registry.texts((family) => ({ ...family, collect: collectFor(["#1"]) }));
  expect([...hidden].join("")).toEndWith('gauge\nm{l="#1"} 1\n');
  expect(start + [...paused].join("")).toBe(whole);
  expect(registry.render()).toBe(whole);
});
