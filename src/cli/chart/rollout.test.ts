import { expect, test } from "bun:test";
import { nextRolloutStep, type PodState } from "./rollout.ts";

const HEALTH = { r: "ready", u: "unready", e: "empty", t: "terminating" } as const;

/** Each letter is a pod's health, in upper case if the pod is up to date. A dash is a missing pod. */
function stepOf(letters: string, options = {}) {
  const pods = [...letters].map((letter): PodState | null =>
    letter === "-"
      ? null
      : { health: HEALTH[letter.toLowerCase()], isOutdated: letter === letter.toLowerCase() },
  );
  const rollout = { name: "a", replicas: pods.length, hasVolumes: false, isStalled: false, pods };
  return nextRolloutStep({ ...rollout, evicted: new Set(), ...options });
}

test.each([
  ["rrr", "evict", 0],
  ["Rrr", "evict", 1],
  ["RRR", "done", undefined],
  ["r", "evict", 0],
  ["u", "wait", undefined],
  ["e", "delete", 0],
  ["err", "delete", 0],
  ["rur", "delete", 1],
  ["Err", "wait", undefined],
  ["-rR", "wait", undefined],
  ["rrt", "wait", undefined],
  ["eue", "delete", 2],
  ["uurrr", "delete", 1],
])("the step for the pods %s is %s", (letters, kind, ordinal) => {
  const step = stepOf(letters);
  expect([step.kind, step.ordinal]).toEqual([kind, ordinal]);
});

test("no state of three pods stops a ready member while another is down, or the last copy of the data", () => {
  const letters = [..."ruetRUET-"];
  for (const pods of letters.flatMap((a) =>
    letters.flatMap((b) => letters.map((c) => a + b + c)),
  )) {
    const { ordinal } = stepOf(pods, { isStalled: true });
    if (ordinal === undefined || pods[ordinal] === "e") continue;
    expect(pods.slice(0, ordinal) + pods.slice(ordinal + 1), pods).toMatch(/^rr$/i);
  }
});

test("members with volumes and without a quorum are updated, but not during an election", () => {
  expect(stepOf("u", { hasVolumes: true }).kind).toBe("delete");
  expect(stepOf("uuU", { hasVolumes: true }).kind).toBe("wait");
  expect(stepOf("uuU", { hasVolumes: true, isStalled: true }).ordinal).toBe(1);
  expect(stepOf("EuE", { isStalled: true }).reason).toContain("a-1 may have the only copy");
});

test("surplus pods must be gone before another one stops", () => {
  expect(stepOf("r-t", { replicas: 1 })).toEqual({ kind: "wait", reason: "a-2 to stop" });
  expect(stepOf("---", { replicas: 0 })).toEqual({ kind: "done" });
});

test("a rollout ends without a member only if there is a quorum and no pod is outdated", () => {
  const kinds = ["RUR", "R-R", "RTR", "UUR", "U", "rUR", "RtR"].map(
    (letters) => stepOf(letters, { isStalled: true }).kind,
  );
  expect(kinds).toEqual(["done", "done", "done", "wait", "wait", "wait", "wait"]);
});
