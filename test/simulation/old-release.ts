/** Makes simulated members behave toward their peers as those of an earlier release do. */
import { errNotCapable } from "../../src/api/index.ts";
import type { SeededRandom } from "../../src/io/testing/seeded-random.ts";
import { ENTRY_COMMAND } from "../../src/raft/index.ts";
import type { Member } from "../../src/server/index.ts";
import { CommandKind, kindOf } from "../../src/state/machine/index.ts";
import type { SimCluster } from "./sim-cluster.ts";
import { ProcessExit } from "./sim-process.ts";
import type { SimTransport } from "./sim-transport.ts";

const UPGRADE_CHANCE = 0.4;

/** The member speaks peer protocol 2 and knows the commands of 0.3.0. */
export function imitateOldRelease(member: Member, transport: SimTransport): void {
  transport.isOldRelease = true;
  limitCommands(member, CommandKind.clusterSizeSet);
}

/** The founders know only the commands up to `newest`. Once all have been ready, each may be upgraded at a restart. */
export function beginWithOldRelease(
  cluster: SimCluster,
  newest: number,
  random: SeededRandom,
): void {
  const founders = [...cluster.members];
  for (const each of founders) {
    let isOld = true;
    each.beforeStart = (member) => {
      const mayUpgrade = founders.every(({ hasBeenReady }) => hasBeenReady);
      isOld &&= each.beginning.kind === "new" && !(mayUpgrade && random.chance(UPGRADE_CHANCE));
      if (isOld) limitCommands(member, newest);
    };
  }
}

/** The member announces and proposes only the commands up to `newest`, and exits if it has to apply a later one. */
function limitCommands(member: Member, newest: number): void {
  const { proposer, peerRequests, knownCommands } = member.parts;
  peerRequests.register("newest-command", (_from, _body, respond) => {
    respond({ status: 0, body: Uint8Array.of(newest) });
  });
  const proposeAs = proposer.proposeAs.bind(proposer);
  proposer.proposeAs = (asker, kind, encode, request, ...rest) => {
    const isPublishing = kind === CommandKind.memberAttributesSet;
    const sent = isPublishing ? { ...request, newest_command: newest } : request;
    proposeAs(asker, kind, encode, sent, ...rest);
  };
  const { isKnownToAll, hasOlderMember, ask } = Object.getPrototypeOf(knownCommands);
  Object.assign(knownCommands, {
    isKnownToAll: (kind) => kind <= newest && isKnownToAll.call(knownCommands, kind),
    hasOlderMember: (kind) => kind > newest || hasOlderMember.call(knownCommands, kind),
    ask: (kind, done, ...rest) =>
      kind > newest ? done(errNotCapable) : ask.call(knownCommands, kind, done, ...rest),
  });
  const { stateMachine } = member.state;
  const apply = stateMachine.apply.bind(stateMachine);
  stateMachine.apply = (entry, ...rest) => {
    if (entry.kind === ENTRY_COMMAND && kindOf(entry.data) > newest) {
      throw new ProcessExit(`an old release cannot apply a command of kind ${kindOf(entry.data)}`);
    }
    return apply(entry, ...rest);
  };
}
