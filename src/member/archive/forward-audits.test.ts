import { expect, mock, test } from "bun:test";
import { forwardAudits } from "./forward-audits.ts";

test.each([
  [1n, 1, []],
  [2n, 0, [2n]],
  [0n, 0, []],
])("with the leader %p, member 1 audits %i times and asks %p", (leader, audits, asked) => {
  const edge = { memberId: 1n, state: { node: { leader: () => leader } }, answerPeers: mock() };
  const [request, requestAudit] = [mock(), mock()];
  forwardAudits({ edge, options: { transport: { request } } }, { requestAudit })();
  expect(requestAudit).toHaveBeenCalledTimes(audits);
  expect(request.mock.calls.map(([id]) => id)).toEqual(asked);

  const [[, answer]] = edge.answerPeers.mock.calls;
  answer(3n, null, mock());
  expect(requestAudit).toHaveBeenCalledTimes(audits + 1);
});
