// Tests unusable endpoints in `--from`.
import { expect, test } from "bun:test";
import { errNotSupportedForLearner, errUserNotFound } from "../../api/index.ts";
import { FakeMember } from "../../client/testing/fake-member.ts";
import { BunClock } from "../../io/bun/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import { SourceCluster } from "./source-cluster.ts";

test("learners of etcd are passed over, also where they let nobody log in", async () => {
  const { code, message } = errNotSupportedForLearner;
  const voter = await FakeMember.start((_name, _request, call) => call.answer({ leader: 1n }));
  const learner = await FakeMember.start((name, _request, call) => {
    if (name === "Status") call.answer({ isLearner: true });
    else call.finish(code, message);
  });
  const endpoints = [learner.endpoint, voter.endpoint];
  for (const user of [{}, { user: "root", password: "r" }]) {
    const source = new SourceCluster(new BunClock(), { endpoints, ...user });
    await source.leaveOutLearners();
    expect(source.endpoints).toEqual([voter.endpoint]);
    source.close();
  }
  for (const member of [voter, learner]) member.stop();
});

/** Makes time pass a hundred times faster, because a call waits five seconds for a connection. */
class FastClock extends BunClock {
  override monotonicMs(): number {
    return super.monotonicMs() * 100;
  }

  override setTimer(delayMs: number, fire: () => void): Timer {
    return super.setTimer(delayMs / 100, fire);
  }
}

test("a cluster that cannot be reached is told apart from one that refuses", async () => {
  const refusal = (endpoint: string, clock: Clock) => {
    const source = new SourceCluster(clock, { endpoints: [endpoint] });
    return source.join(["http://127.0.0.1:1"]).then(
      () => "",
      ({ message }: Error) => {
        source.close();
        return message;
      },
    );
  };
  const member = await FakeMember.start((_name, _request, call) => {
    call.finish(errUserNotFound.code, errUserNotFound.message);
  });
  expect(await refusal(member.endpoint, new BunClock())).toBe(
    "failed to join the etcd cluster: etcdserver: user name not found; " +
      "set --from-user to a user with the root role, and CAIRN_FROM_PASSWORD to its password",
  );
  member.stop();
  expect(await refusal(member.endpoint, new FastClock())).toStartWith(
    `cannot reach the etcd cluster: ${member.endpoint}: `,
  );
});

test("an error names the endpoint that is silent", async () => {
  const member = await FakeMember.start(() => {});
  for (const user of [{}, { user: "root", password: "r" }]) {
    const source = new SourceCluster(new FastClock(), { endpoints: [member.endpoint], ...user });
    const error = await source.statusOf(member.endpoint).catch((error) => error);
    expect(error.message).toStartWith(`${member.endpoint} does not respond`);
    source.close();
  }
  member.stop();
});
