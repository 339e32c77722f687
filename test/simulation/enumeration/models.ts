/** The models, each with the depth of `npm test` and the depth of the full suite. */
import { clusterModel } from "./cluster/model.ts";
import { singleMemberModel } from "./single-member.ts";

const RUNNING = {
  empty: "",
  new: "empty, start all, time passes",
  running: "new, time passes, write on m0",
};
const RECOVERED = {
  ...RUNNING,
  "without a quorum": "running, crash m1, crash m2",
  recovered: "without a quorum, recover m0, write on m0",
  "cut off": "running, isolate m2, write on m0",
  split: "cut off, recover m2, write on m2",
};
const DETACHED = {
  ...RECOVERED,
  detached:
    "running, crash m2, stop m1, crash m0, start m2, outage, recover without the archive on m2, write on m2",
};
const ASLEEP = {
  ...DETACHED,
  asleep: "running, stop all",
  woken: "asleep, wipe all, time passes, write on m0",
  "woken after a crash": "running, wipe all, time passes, wake after a crash on m0, upload from m0",
};
const RIVALS = {
  ...RECOVERED,
  "founded twice": "running, isolate m0, wipe m0, time passes, write on m0",
};

function cluster(
  name: string,
  isSelfManaged: boolean,
  hasArchive: boolean,
  founderCount: number,
  origins: Record<string, string>,
) {
  const model = clusterModel({ isSelfManaged, hasArchive, founderCount }, origins);
  return { name, model, depth: 1, fullDepth: 3 };
}

export const MODELS = [
  { name: "single member, synced", model: singleMemberModel(true), depth: 3, fullDepth: 6 },
  { name: "single member, backup", model: singleMemberModel(false), depth: 3, fullDepth: 6 },
  {
    name: "single member, no takeovers",
    model: singleMemberModel(false, false),
    depth: 2,
    fullDepth: 5,
  },
  cluster("manual cluster, archive", false, true, 3, DETACHED),
  cluster("manual cluster, volumes", false, false, 3, RECOVERED),
  cluster("self-managed cluster, archive", true, true, 3, ASLEEP),
  cluster("self-managed cluster, volumes", true, false, 3, RECOVERED),
  cluster("self-managed cluster, one founder, archive", true, true, 1, ASLEEP),
  cluster("self-managed cluster, one founder, volumes", true, false, 1, RIVALS),
];
