import { expect, test } from "bun:test";
import { errContextDeadlineExceeded, errNoLeader, errPermissionDenied } from "../../api/index.ts";
import { checkFreshness } from "./member-freshness.ts";
import { downgradeTest } from "./tls-downgrade.ts";

const header = { cluster_id: 1n, member_id: 1n, revision: 5 };
const [PLAIN, SECURE] = ["http://plain:2379", "https://secure:2379"];

/** Checks a member without a quorum, and returns the other endpoints that got the session's credentials. */
async function check(endpoint, options, status = async () => ({ header })) {
  const contacted = [];
  const members = [
    { ID: 1n, clientURLs: ["https://own:2379"] },
    { ID: 2n, clientURLs: [PLAIN, SECURE] },
  ];
  const kv = { range: () => Promise.reject(errNoLeader) };
  const client = {
    options,
    kv,
    maintenance: { status },
    cluster: { memberList: async () => ({ header, members }) },
    only(other) {
      contacted.push(other);
      return { kv, async logIn() {}, close() {} };
    },
  };
  const { kind } = await checkFreshness({ client, endpoints: [endpoint] }, {});
  return [kind, contacted];
}

test.each([
  ["https://own:2379", {}, true],
  ["own:2379", { tls: {} }, true],
  ["own:2379", {}, false],
  ["http://own:2379", { tls: {} }, false],
])("credentials for %s with %j are only sent with TLS: %p", async (endpoint, tls, isSecure) => {
  const contacted = isSecure ? [SECURE] : [PLAIN, SECURE];
  const withholdsCredentials = downgradeTest([endpoint], tls.tls);
  expect(await check(endpoint, { withholdsCredentials })).toEqual(["unconfirmed", contacted]);
  expect(await check(endpoint, tls)).toEqual(["unconfirmed", [PLAIN, SECURE]]);
});

test("a timeout ends the check, but a rejection is left to the download", async () => {
  const checkAfter = (error) => check(SECURE, {}, () => Promise.reject(error));
  await expect(checkAfter(errContextDeadlineExceeded)).rejects.toBe(errContextDeadlineExceeded);
  expect(await checkAfter(errPermissionDenied)).toEqual(["current", []]);
});

test("a learner without a leader cannot confirm its snapshot", async () => {
  const status = async () => ({ header, isLearner: true, leader: 0n });
  expect(await check(SECURE, {}, status)).toEqual(["unconfirmed", []]);
});
