/**
 * Patterns of link faults. A pattern has one row for each member, with one character for the direction to each other
 * member: "." is healthy, "m" drops large packets, "n" is narrow, "x" is cut, and "d" cannot be dialed. Member 0 leads
 * first, so the patterns also cover every position of the leader.
 */
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";

export type Pattern = readonly string[];

/** The states of a link's two directions. TCP needs both, so a cut of one is a cut of both. */
const LINKS = ["..", ".m", "m.", "mm", ".n", "n.", "nn", "mn", "nm", "xx"];
const RANDOM_PATTERNS = 300;

export const upTo = (count: number): number[] => [...Array(count).keys()];

export function patternOf(size: number, stateOf: (from: number, to: number) => string): Pattern {
  const rowOf = (from) => upTo(size).map((to) => (from === to ? "." : stateOf(from, to)));
  return upTo(size).map((from) => rowOf(from).join(""));
}

/** `sites` has the site of each member, and `links` the states between sites 0 and 1, 0 and 2, and 1 and 2. */
export function betweenSites(sites: string, links: readonly string[]): Pattern {
  return patternOf(sites.length, (from, to) => {
    const [a, b] = [Number(sites[from]), Number(sites[to])];
    return a === b ? "." : links[a + b - 1][a > b ? 1 : 0];
  });
}

export const isQuorum = (pattern: Pattern, group: number[]) => 2 * group.length > pattern.length;

/** Returns the member and the peers with which it has healthy links. */
export function healthyPeers(pattern: Pattern, member: number): number[] {
  return upTo(pattern.length).filter((to) => pattern[member][to] + pattern[to][member] === "..");
}

export function healthyQuorums(pattern: Pattern): number[][] {
  return upTo(2 ** pattern.length)
    .map((bits) => upTo(pattern.length).filter((member) => (bits >> member) & 1))
    .filter((group) => isQuorum(pattern, group))
    .filter((group) => group.every((from) => group.every((to) => pattern[from][to] === ".")));
}

const triples = (of) => of.flatMap((a) => of.flatMap((b) => of.map((c) => [a, b, c])));

/** Returns the variants in which one member cannot dial, or cannot accept. */
function withDialFaults(pattern: Pattern): Pattern[] {
  const vary = (member, end) =>
    patternOf(pattern.length, (from, to) =>
      [from, to][end] === member && pattern[from][to] !== "x" ? "d" : pattern[from][to],
    );
  return upTo(pattern.length).flatMap((member) => [vary(member, 0), vary(member, 1)]);
}

/** Keeps one of the patterns that differ only in the order of the two followers. */
function distinct(patterns: Pattern[]): Pattern[] {
  const mirrored = (each) => patternOf(3, (from, to) => each[(3 - from) % 3][(3 - to) % 3]);
  const keys = patterns.map((each) => [each.join(), mirrored(each).join()].sort()[0]);
  return [...new Set(keys)].map((key) => key.split(","));
}

function ofThree(): Pattern[] {
  const patterns = triples(LINKS).map((links) => betweenSites("012", links));
  return distinct([...patterns, ...patterns.flatMap(withDialFaults)]);
}

function ofTwoSites(): Pattern[] {
  return ["00111", "00011", "01111", "00001"].flatMap((sites) =>
    [...LINKS.slice(1), "d.", ".d"].map((link) => betweenSites(sites, [link])),
  );
}

function ofThreeSites(): Pattern[] {
  return ["00112", "01122", "01222", "00012"].flatMap((sites) =>
    triples(LINKS).map((links) => betweenSites(sites, links)),
  );
}

function randomOfFive(seed: number): Pattern[] {
  const random = new SeededRandom(seed);
  const faulty = [...LINKS.slice(1), "d.", ".d"];
  return upTo(RANDOM_PATTERNS).map(() => {
    const links = upTo(25).map(() => (random.chance(0.5) ? ".." : random.pick(faulty)));
    return patternOf(5, (a, b) => links[5 * Math.min(a, b) + Math.max(a, b)][a > b ? 1 : 0]);
  });
}

export const hasHealthyQuorum = (pattern: Pattern) => healthyQuorums(pattern).length > 0;

export const FAMILIES = {
  three: () => ofThree().filter(hasHealthyQuorum),
  "two-sites": () => ofTwoSites().filter(hasHealthyQuorum),
  "three-sites": () => ofThreeSites().filter(hasHealthyQuorum),
  random: (seed) => randomOfFive(seed).filter(hasHealthyQuorum),
  "no-quorum": () => ofThree().filter((each) => !hasHealthyQuorum(each)),
  two: () => [...LINKS.slice(1), "d.", ".d"].map((link) => betweenSites("01", [link])),
};
