import { expect, test } from "bun:test";
import { checkRelease } from "./check-release.ts";

/** Each letter is the node of a pod, in upper case if the pod is outdated. Returns the log and the error. */
async function reportOf(letters, ctl = async () => {}) {
  const pods = [...letters].map((letter, at) => ({
    metadata: {
      name: `a-${at}`,
      labels: { "controller-revision-hash": /[A-Z]/.test(letter) ? "old" : "new" },
    },
    spec: { nodeName: letter.toLowerCase() },
    status: {},
  }));
  const kubernetes = {
    pods: async () => pods,
    get: async () => ({ status: { updateRevision: "new" } }),
  };
  const lines = [];
  const log = (line) => lines.push(line);
  const hook = { release: { name: "a", size: pods.length }, kubernetes, log, ctl };
  await checkRelease(hook).catch((error) => log(`Error: ${error.message}`));
  return lines.join("\n");
}

test.each([
  ["x", /^$/],
  ["xyz", /^$/],
  ["xxyyz", /^$/],
  ["xyx", /^Error: the node x has a quorum \(a-0, a-2\)/],
  ["xyyyz", /^Error: the node y has a quorum/],
  ["xxx", /^Warning: the node x has a quorum.*$/],
  ["xYz", /^Error: a-1 is outdated.*$/],
])("the report for pods on the nodes %s", async (letters, expected) => {
  expect(await reportOf(letters)).toMatch(expected);
});

test("a failure of the doctor does not hide the other problems", async () => {
  const ctl = () => Promise.reject(new Error("the doctor failed"));
  expect(await reportOf("Xyz", ctl)).toMatch(/^Error: a-0 is outdated.*\nthe doctor failed$/);
});
