/** Runs the cases at two sizes, and decides whether their work or memory grows. */
import type { BoundCase } from "./case.ts";
import { fill } from "./filled-store.ts";
import { type Measurement, measure, type Work } from "./measure.ts";
import { MeasuredMember, RESPONSE_BYTES_MAX } from "./measured-member.ts";
import { allCases, periodicWorkCase, servedRoutes } from "./routes.ts";

const SMALL_SIZE = 1000;
const SIZE_FACTOR = 4;
/** A turn may be this much longer at the large size. An unsliced loop is four times as long. */
const TURN_FACTOR = 2;
/** At the small size, a cheap request may not fill a whole turn. These are the sizes of a usual one. */
const TURN_SLACK: Work = { storage: 15_000, logic: 5000, budget: 250 };
/** Permitted growth of the total work. It is 4.8 for n log n, and 16 for quadratic work. */
const TOTAL_FACTOR = 6;
const TOTAL_OPERATIONS_SLACK = 100_000;
const HELD_BYTES_SLACK = 384 * 1024;
const COMPILED_BYTES_MAX = 1024 * 1024;
/** Memory for each byte of a request, which --max-request-bytes limits. An operation of 17 bytes takes 1.3 KB. */
const DECODED_REQUEST_FACTOR = 100;
/** Fractions of a request's work after which its memory is measured. */
const SAMPLE_POINTS = [0.45, 0.9];
/** Below this work at the small size, memory is not measured. Allocations count as work. */
const SAMPLED_OPERATIONS_MIN = 25_000;

export type Rule = "case" | "turn" | "total" | "memory";

export interface Violation {
  readonly rule: Rule;
  readonly subject: string;
  readonly detail: string;
}

/** The same thing at the small and at the large size. */
type Pair<Item> = readonly [small: Item, large: Item];

/** Checks the cases whose subject matches `only`, and passes the figures of each to `print`. */
export async function check(only: RegExp, print: (line: string) => void): Promise<Violation[]> {
  const members: Pair<MeasuredMember> = [
    new MeasuredMember(SMALL_SIZE),
    new MeasuredMember(SMALL_SIZE * SIZE_FACTOR),
  ];
  let routes: string[] = [];
  for (const member of members) {
    await member.start();
    // This also builds the member's router, which would otherwise count for the first case.
    routes = await servedRoutes(member);
    await fill(member);
  }
  const cases = allCases();
  const violations = coverageViolations(routes, cases);
  const checkCase = async (each: BoundCase) => {
    const subject = `${each.route}: ${each.name}`;
    if (!only.test(subject)) return;
    try {
      const results = await measureBoth(each, members);
      print(`${subject}: ${figures(results)}`);
      for (const [rule, detail] of growths(each, results)) {
        if (each.exceptions?.[rule] === undefined) violations.push({ rule, subject, detail });
      }
    } catch (error) {
      violations.push({ rule: "case", subject, detail: error.stack });
    }
  };
  await checkCase(periodicWorkCase());
  for (const member of members) await member.endPeriodicWork();
  for (const each of cases) await checkCase(each);
  return violations;
}

export function coverageViolations(routes: readonly string[], cases: readonly BoundCase[]) {
  const served = new Set(routes);
  const covered = new Set(cases.map(({ route }) => route));
  const violations = (subjects: Set<string>, detail: string) =>
    [...subjects].map((subject): Violation => ({ rule: "case", subject, detail }));
  return [
    ...violations(served.difference(covered), "has no case in test/bounds"),
    ...violations(covered.difference(served), "has a case, but is not served"),
  ];
}

async function measureBoth(
  given: BoundCase,
  [smallMember, largeMember]: Pair<MeasuredMember>,
): Promise<Pair<Measurement>> {
  const small = await measure(smallMember, given);
  const samplesAt = (factor: number) =>
    small.totalOperations < SAMPLED_OPERATIONS_MIN
      ? []
      : SAMPLE_POINTS.map((fraction) => fraction * factor * small.totalOperations);
  const options = {
    sampleAt: samplesAt(SIZE_FACTOR),
    exactAboveBytes: HELD_BYTES_SLACK,
    traceAt: turnMax(small),
  };
  const large = await measure(largeMember, given, options);
  const excessBytes = () => excessHeldBytes(given, [small, large]);
  // Collections are slow, so the small size is sampled only if the verdict depends on it.
  if (excessBytes() > 0) {
    small.heldBytes = (await measure(smallMember, given, { sampleAt: samplesAt(1) })).heldBytes;
  }
  // The engine counts compiled code as memory, and the first long run of a function compiles it.
  if (excessBytes() > 0 && excessBytes() < COMPILED_BYTES_MAX) {
    large.heldBytes = (await measure(largeMember, given, options)).heldBytes;
  }
  return [small, large];
}

function turnMax({ longestTurn }: Measurement): Work {
  const limit = (kind: keyof Work) => longestTurn[kind] * TURN_FACTOR + TURN_SLACK[kind];
  return { storage: limit("storage"), logic: limit("logic"), budget: limit("budget") };
}

/** Returns the growth of the memory that neither the request nor the response explains. */
function excessHeldBytes(given: BoundCase, [small, large]: Pair<Measurement>): number {
  const responseBytes = given.holdsResponse ? Math.min(large.responseBytes, RESPONSE_BYTES_MAX) : 0;
  const requestBytes = (large.requestBytes - small.requestBytes) * DECODED_REQUEST_FACTOR;
  return large.heldBytes - small.heldBytes - responseBytes - requestBytes - HELD_BYTES_SLACK;
}

/** Yields each rule that a case breaks, with a description. */
function* growths(given: BoundCase, [small, large]: Pair<Measurement>): Generator<[Rule, string]> {
  const grew = (name: keyof Measurement) =>
    `grew from ${Math.round(small[name])} to ${Math.round(large[name])}`;
  if (given.responseGrows && large.responseBytes < 2 * small.responseBytes) {
    yield ["case", `the response should grow with the size, but ${grew("responseBytes")} bytes`];
  }
  for (const [kind, limit] of Object.entries(turnMax(small))) {
    if (large.longestTurn[kind] <= limit) continue;
    const [from, to] = [small, large].map(({ longestTurn }) => Math.round(longestTurn[kind]));
    yield ["turn", `the longest turn (${kind}) grew from ${from} to ${to}\n${large.stacks[kind]}`];
  }
  if (large.totalOperations > small.totalOperations * TOTAL_FACTOR + TOTAL_OPERATIONS_SLACK) {
    yield ["total", `the total work ${grew("totalOperations")} operations`];
  }
  if (excessHeldBytes(given, [small, large]) > 0) {
    yield ["memory", `the memory held ${grew("heldBytes")} bytes`];
  }
}

function figures([small, large]: Pair<Measurement>): string {
  const pair = (from: number, to: number) => `${Math.round(from)}/${Math.round(to)}`;
  const turns = Object.keys(TURN_SLACK).map(
    (kind) => `${kind} ${pair(small.longestTurn[kind], large.longestTurn[kind])}`,
  );
  const total = pair(small.totalOperations, large.totalOperations);
  return `turn: ${turns.join(", ")}; total ${total}; held ${pair(small.heldBytes, large.heldBytes)}`;
}
