/** Checks that a quorum of the voters has stored the image of a restore before its entry is proposed. */
import { majorityOf } from "../../../src/base/majority.ts";
import type { Member } from "../../../src/server/index.ts";
import { CommandKind, decodeRestoreRequest } from "../../../src/state/machine/index.ts";
import type { Stage } from "../archive/stage.ts";

export class ImageCopies {
  readonly #stage: Stage;
  /** Has "RESTORE MEMBER" for each copy that was ever stored. */
  readonly #stored = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Called with each member before it starts. */
  watch({ memberId, node, parts: { restoreImages, proposer } }: Member): void {
    const stage = restoreImages.stage.bind(restoreImages);
    restoreImages.stage = async (id, checkActive) => {
      const image = await stage(id, checkActive);
      this.#stored.add(`${id} ${memberId}`);
      return image;
    };
    const propose = proposer.proposeAs.bind(proposer);
    proposer.proposeAs = (user, kind, encode, request, ...rest) => {
      if (kind === CommandKind.restore) this.#check(request, node.raft.configuration.voters);
      propose(user, kind, encode, request, ...rest);
    };
  }

  #check(bytes: Uint8Array, voters: readonly bigint[]): void {
    const request = decodeRestoreRequest(bytes);
    if (request === null) return;
    const count = voters.filter((voter) => this.#stored.has(`${request.id} ${voter}`)).length;
    if (count >= majorityOf(voters.length)) return;
    this.#stage.report("unsafe-restore", `only ${count} of ${voters.length} voters have the image`);
  }
}
