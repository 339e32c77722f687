/**
 * Instruments for metrics, and their text form for Prometheus (0.0.4). Counting allocates nothing.
 * Names, help texts and labels are set where a registry is built.
 */
import { assert } from "./assert.ts";

export type MetricKind = "counter" | "gauge" | "histogram";

export class Counter {
  value = 0;

  increment(by = 1): void {
    this.value += by;
  }
}

export class Gauge {
  value = 0;

  set(value: number): void {
    this.value = value;
  }

  add(by: number): void {
    this.value += by;
  }
}

export class Histogram {
  /** Upper bounds of the buckets, ascending. The last bucket has none. */
  readonly bounds: Float64Array;
  /** Observations in each bucket, not added up. */
  readonly counts: Float64Array;
  sum = 0;
  #lastBucket = 0;
  #lastValue = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = Float64Array.from(bounds);
    this.counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    const { bounds } = this;
    let bucket = 0;
    while (bucket < bounds.length && value > bounds[bucket]!) bucket++;
    this.counts[bucket]!++;
    this.sum += value;
    this.#lastBucket = bucket;
    this.#lastValue = value;
  }

  /** Counts the last value once more, for events that are too frequent to measure each of them. */
  repeat(): void {
    this.counts[this.#lastBucket]!++;
    this.sum += this.#lastValue;
  }

  get count(): number {
    let total = 0;
    for (const count of this.counts) total += count;
    return total;
  }
}

/**
 * Returns the value that this fraction of the observations does not exceed, estimated within its
 * bucket, or 0 without observations. `bounds` and `counts` are those of a histogram.
 */
export function quantileOf(bounds: Float64Array, counts: Float64Array, part: number): number {
  let left = part * counts.reduce((sum, count) => sum + count, 0);
  let bucket = 0;
  while (bucket < bounds.length && left > counts[bucket]!) left -= counts[bucket++]!;
  if (left === 0) return 0;
  const low = bounds[bucket - 1] ?? 0;
  const high = bounds[bucket] ?? low;
  return low + (left / counts[bucket]!) * (high - low);
}

/** Returns `count` bounds, the first one `start`, and each `factor` times the one before. */
export function exponentialBuckets(start: number, factor: number, count: number): number[] {
  const bounds: number[] = [];
  for (let bound = start; bounds.length < count; bound *= factor) bounds.push(bound);
  return bounds;
}

/** Series by the values of their labels. Frequent callers keep what `with` returned. */
export class Labelled<Instrument> {
  readonly #create: () => Instrument;
  readonly #members = new Map<string, readonly [values: readonly string[], Instrument]>();
  readonly #seriesMax: number;

  /** Label values may come from clients, so beyond `seriesMax` they share the last series. */
  constructor(create: () => Instrument, seriesMax = 1000) {
    this.#create = create;
    this.#seriesMax = seriesMax;
  }

  with(...values: string[]): Instrument {
    const key = values.join("\u0000");
    let member = this.#members.get(key);
    if (member === undefined) {
      if (this.#members.size >= this.#seriesMax) return [...this.#members.values()].at(-1)![1];
      member = [values, this.#create()];
      this.#members.set(key, member);
    }
    return member[1];
  }

  *[Symbol.iterator](): IterableIterator<readonly [values: readonly string[], Instrument]> {
    yield* this.#members.values();
  }
}

/** Number of a family, with the values of its labels. It may omit the last ones. */
export interface Sample {
  readonly labels: readonly string[];
  readonly value: number | Histogram;
}

/** Series with one name. */
export interface Family {
  readonly name: string;
  readonly kind: MetricKind;
  readonly help: string;
  readonly labelNames: readonly string[];
  /** Called for each page. A family without samples is left out. */
  readonly collect: () => Iterable<Sample>;
}

const NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;

/** The text of a sample on the previous page, and what it was rendered from. */
interface RenderedSample extends Sample {
  /** Number of observations, if the value is a histogram. */
  readonly count: number;
  readonly text: string;
}

interface RegisteredFamily {
  readonly family: Family;
  readonly heading: string;
  /** Cache of the formatted samples from the previous scrape, most of which stay the same. */
  readonly rendered: RenderedSample[];
}

export class MetricsRegistry {
  /** Families in the order of their names. */
  readonly #families: RegisteredFamily[] = [];

  add(family: Family): void {
    const { name, kind } = family;
    assert(NAME.test(name), `bad metric name ${name}`);
    const before = this.#families.findLastIndex((each) => each.family.name <= name);
    assert(this.#families[before]?.family.name !== name, `metric ${name} is registered twice`);
    const help = family.help.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
    const heading = `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n`;
    this.#families.splice(before + 1, 0, { family, heading, rendered: [] });
  }

  /** Returns the families in the order of their names. */
  families(): Family[] {
    return this.#families.map(({ family }) => family);
  }

  /** Returns the page, with families in the order of their names. */
  render(): string {
    return [...this.texts()].join("");
  }

  /**
   * Yields the page in pieces, one for each sample, so that the caller can pause between them.
   * `view` may replace the samples of a family for this page.
   */
  *texts(view: (family: Family) => Family = (family) => family): Generator<string, void> {
    for (const { family, heading, rendered } of this.#families) {
      const shown = view(family);
      let index = 0;
      for (const sample of shown.collect()) {
        let latest = rendered[index];
        if (latest === undefined || !isUnchanged(latest, sample)) {
          latest = renderSample(shown, sample);
          rendered[index] = latest;
        }
        yield index++ === 0 ? heading + latest.text : latest.text;
      }
      rendered.length = index;
    }
  }
}

function isUnchanged(rendered: RenderedSample, { labels, value }: Sample): boolean {
  if (rendered.value !== value) return false;
  if (typeof value !== "number" && rendered.count !== value.count) return false;
  if (rendered.labels === labels) return true;
  return (
    rendered.labels.length === labels.length &&
    rendered.labels.every((label, i) => label === labels[i])
  );
}

function renderSample({ name, labelNames }: Family, { labels, value }: Sample): RenderedSample {
  assert(labels.length <= labelNames.length, `labels of ${name}`);
  const pairs = labels.map((label, i) => `${labelNames[i]}="${escapeLabel(label)}"`);
  return typeof value === "number"
    ? { labels, value, count: 0, text: line(name, pairs, value) }
    : { labels, value, count: value.count, text: renderHistogram(name, pairs, value) };
}

function renderHistogram(name: string, pairs: readonly string[], histogram: Histogram): string {
  let lines = "";
  let cumulated = 0;
  for (let i = 0; i <= histogram.bounds.length; i++) {
    cumulated += histogram.counts[i]!;
    const bound = histogram.bounds[i] ?? Number.POSITIVE_INFINITY;
    lines += line(`${name}_bucket`, [...pairs, `le="${numberText(bound)}"`], cumulated);
  }
  return (
    lines + line(`${name}_sum`, pairs, histogram.sum) + line(`${name}_count`, pairs, cumulated)
  );
}

function line(name: string, pairs: readonly string[], value: number): string {
  const labels = pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
  return `${name}${labels} ${numberText(value)}\n`;
}

function escapeLabel(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}

/**
 * Formats a number as Go prints floats: shortest digits, an exponent of at least two digits from a
 * million on.
 */
function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  if (value === Number.NEGATIVE_INFINITY) return "-Inf";
  const size = Math.abs(value);
  if (size === 0 || Number.isNaN(size) || (size >= 1e-4 && size < 1e6)) return String(value);
  return value.toExponential().replace(/e([+-])(\d)$/, "e$10$2");
}
