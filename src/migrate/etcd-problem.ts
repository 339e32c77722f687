/** Files of etcd cannot be taken over. The message names the reason, and nothing was changed. */
export class EtcdProblem extends Error {
  override name = "EtcdProblem";
}

/** A member cannot be exported until cairn has applied the rest of its log. */
export class UnappliedLog extends EtcdProblem {
  constructor(cause: string) {
    super(
      `${cause}. Nothing was exported. Stop the clients that write, start all members with cairn, ` +
        'and wait until "cairn ctl endpoint health --cluster" succeeds. Then stop all members, ' +
        "delete their earlier exports, and export each of them again",
    );
  }
}
