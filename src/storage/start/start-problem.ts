import { hexId } from "../../state/cluster/index.ts";

/** An error that prevents a member's start. Its message is for operators. */
export class StartProblem extends Error {
  override name = "StartProblem";
}

/** The error for a member that was removed from its cluster. Its data cannot be used any more. */
export class RemovedMember extends StartProblem {
  override name = "RemovedMember";

  constructor(memberId: bigint) {
    super(
      `member ${hexId(memberId)} has been permanently removed from the cluster: ` +
        "the data directory used by it must be removed",
    );
  }
}

/** The error for files of a member that are missing or do not belong together. */
export class DamagedFiles extends StartProblem {
  override name = "DamagedFiles";
}
