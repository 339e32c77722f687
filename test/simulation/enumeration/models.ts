/** The models, each with the depth to which the tests explore it. */
import { clusterModel } from "./cluster/model.ts";
import type { Settings } from "./cluster/state.ts";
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
const DIVERGED = { ...DETACHED, diverged: "split, write on m0, upload from m2" };
const ASLEEP = {
  ...DETACHED,
  asleep: "running, stop all",
  woken: "asleep, wipe all, time passes, write on m0",
  "woken after a crash": "running, wipe all, time passes, wake after a crash on m0, upload from m0",
};
/** The followers have not looked at the archive yet, so they have stored no epoch. */
const unchecked = (founding: string) => ({
  unchecked: `empty, start all, ${founding}, upload from m0, isolate m2`,
  "recovered while unchecked": "unchecked, recover m2",
});
const SURVEYS = "survey from m0, survey from m1, survey from m2";
const RIVALS = {
  ...RECOVERED,
  "with a former founder": "split, end of the partition, check the peers of m0, isolate m0",
  "founded twice": "running, isolate m0, wipe m0, time passes, write on m0",
};
const UNSETTLED = {
  ...RECOVERED,
  "split twice": "split, crash m1, recover m0",
  "split twice without a quorum":
    "split twice, wipe m1, time passes, wipe m1, crash m0, end of the partition, time passes, wipe m1",
  "with a learner":
    "running, wipe m2, change members on m0, change members on m0, survey from m2, write on m0",
  "with a learner behind": "with a learner, crash m2, write on m0, crash m1",
};

const PLANS = ["found", "join", "restart", "restore", "reject"].map((kind) => `plan: ${kind}`);
/** Situations that a model of a cluster must reach, by the setting that they need. */
const OUTCOMES = {
  any: [
    "recovery: detach",
    "recovery: refused by peers",
    "watch: leaves",
    "write: by abandoned members",
    "write: lost as the manual says",
  ],
  archive: [
    "archive: ambiguous",
    "archive: leader is fenced",
    "archive: promotion",
    "recovery: continue",
    "recovery: reject",
    "recovery: restore",
  ],
  selfManaged: ["change: remove", "change: promote", "step: found", "step: join"],
  both: [
    "start: set-aside",
    "start: without campaigns",
    "wake: after a clean stop",
    "wake: after a crash",
  ],
};

function single(name: string, model: ReturnType<typeof singleMemberModel>, fullDepth: number) {
  return { name: `single member, ${name}`, model, fullDepth, outcomes: PLANS };
}

function cluster(settings: Settings, origins: Record<string, string>, ...more: string[]) {
  const { isSelfManaged, hasArchive, founderCount } = settings;
  const kind = isSelfManaged ? "self-managed" : "manual";
  const founders = founderCount === 1 ? ", one founder" : "";
  const name = `${kind} cluster${founders}, ${hasArchive ? "archive" : "volumes"}`;
  const outcomes = [
    ...OUTCOMES.any,
    ...(hasArchive ? OUTCOMES.archive : []),
    ...(isSelfManaged ? OUTCOMES.selfManaged : []),
    ...(hasArchive && isSelfManaged ? OUTCOMES.both : []),
    ...more,
  ];
  return { name, model: clusterModel(settings, origins), fullDepth: 3, outcomes };
}

const MANUAL = { isSelfManaged: false, hasArchive: false, founderCount: 3 };
const MANAGED = { ...MANUAL, isSelfManaged: true };

export const MODELS = [
  single("synced", singleMemberModel(true), 6),
  single("backup", singleMemberModel(false), 6),
  single("no takeovers", singleMemberModel(false, false), 5),
  cluster(MANUAL, RECOVERED),
  cluster({ ...MANUAL, hasArchive: true }, { ...DIVERGED, ...unchecked("write on m0") }),
  cluster(MANAGED, UNSETTLED, "watch: gives way to an earlier recovery"),
  cluster({ ...MANAGED, hasArchive: true }, { ...ASLEEP, ...unchecked(`${SURVEYS}, ${SURVEYS}`) }),
  cluster({ ...MANAGED, founderCount: 1 }, RIVALS, "rival: yields"),
  cluster({ ...MANAGED, founderCount: 1, hasArchive: true }, ASLEEP),
];
