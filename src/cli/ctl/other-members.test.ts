import { expect, test } from "bun:test";
import { callOtherMembers, prepareFallback } from "./other-members.ts";
import { downgradeTest } from "./tls-downgrade.ts";

const header = { cluster_id: 1n, member_id: 1n };
const members = [
  { ID: 1n, clientURLs: ["https://own:1"] },
  { ID: 2n, clientURLs: ["https://secure:1", "http://plain:1", "https://foreign:1"] },
];

test.each([
  ["https://own:1", true, ["https://secure:1"]],
  ["https://own:1", false, ["https://secure:1", "http://plain:1"]],
  ["http://own:1", true, ["https://secure:1", "http://plain:1"]],
])("a session with %s and credentials: %j accepts %j", async (own, hasCredentials, expected) => {
  const options = hasCredentials ? { withholdsCredentials: downgradeTest([own]) } : {};
  const only = (endpoint) => ({ endpoint, logIn() {}, close() {} });
  const session = { endpoints: [own], client: { options, only } };
  const call = async ({ endpoint }) => ({ cluster_id: endpoint.includes("foreign") ? 2n : 1n });
  const results = await Promise.allSettled(callOtherMembers(session, { header, members }, call));
  expect(results.flatMap(({ value }) => value?.endpoint ?? [])).toEqual(expected);
});

test("a command continues without a fallback if the members cannot be listed", async () => {
  const cluster = { memberList: () => Promise.reject(new Error("denied")) };
  const fallBack = await prepareFallback({ endpoints: ["https://own:1"], client: { cluster } });
  expect(fallBack).not.toThrow();
});
