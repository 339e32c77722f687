import { expect, spyOn, test } from "bun:test";
import { errNotSupportedForLearner, GrpcCode } from "../../../api/index.ts";
import { FakeMember } from "../../../client/testing/fake-member.ts";
import { runControl } from "../run-control.ts";
import { waitingFindings } from "./waiting-members.ts";

/** A member that lists only itself. */
const alone = (ID, leader) => (_name, _request, call) => {
  const members = [{ ID, name: `m${ID}`, clientURLs: [`http://${call.headers[":authority"]}`] }];
  call.answer({ header: { cluster_id: 7n, member_id: ID }, leader, members });
};
const failing =
  ({ code, message }) =>
  (_name, _request, call) =>
    call.finish(code, message);
const noService = failing({ code: GrpcCode.Unimplemented, message: "404" });
const denying = failing({ code: GrpcCode.PermissionDenied, message: "denied" });

async function doctor(fakes) {
  let text = "";
  const output = { write: (data) => (text += data) };
  const endpoints = fakes.map(({ endpoint }) => endpoint).join();
  const args = ["doctor", "--dial-timeout=1m", "--command-timeout=1m", "--endpoints", endpoints];
  await runControl(args, {}, { stdin: new Blob([]).stream(), stdout: output, stderr: output });
  return text;
}

test.each([
  [/BROKEN +Through \S+ The cluster has no leader/, [alone(1n, 1n), alone(2n, 0n)]],
  [/^BROKEN +Authentication failed/, [failing(errNotSupportedForLearner), denying]],
  [/^BROKEN +No member responds/, [noService, noService]],
])("doctor reports %p for either order of the endpoints", async (expected, handlers) => {
  using _pages = spyOn(globalThis, "fetch").mockImplementation(
    async () => new Response("", { status: 404 }),
  );
  const fakes = await Promise.all(handlers.map((each) => FakeMember.start(each)));
  const reports = [await doctor(fakes), await doctor(fakes.toReversed())];
  for (const fake of fakes) await fake.stop();
  expect(reports[0]).toMatch(expected);
  expect(reports[1]).toBe(reports[0]);
});

test("a member that serves only its status is waiting for a quorum", async () => {
  const status = {
    hasLeader: false,
    connectedVoters: 1,
    peerProblems: [{ memberId: "2", error: "refused" }],
  };
  using _pages = spyOn(globalThis, "fetch").mockImplementation(async () => Response.json(status));
  const endpoints = ["127.0.0.1:1"];
  const session = {
    client: { options: {}, token: null },
    endpoints,
    failures: new Map(),
    accepted: new Set(endpoints),
    reached: new Set(),
  };
  const [{ what }] = await waitingFindings(session, "context deadline exceeded");
  expect(what).toEndWith("until it reaches a quorum: refused.");
});
