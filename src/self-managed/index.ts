export { callBackUrls, isApplicant } from "./call-back.ts";
export { isCleanStop, type StopRecord } from "./clean-stop.ts";
export {
  compareLogs,
  type LeaderlessStep,
  leaderlessStep,
  logEndText,
  outdatedLogError,
} from "./leaderless-step.ts";
export { type Change, nextChange } from "./next-change.ts";
export {
  type ArchiveState,
  type Founder,
  nextStep,
  type Observation,
  type Step,
} from "./next-step.ts";
export { OtherRecoveries } from "./other-recoveries.ts";
export {
  type Identity,
  isActiveOrUnknown,
  isSamePlace,
  type LogEnd,
  manualRemovalOf,
  type PeerState,
  type Surveyed,
} from "./peer-state.ts";
export { mustYield } from "./rivals.ts";
export { isSuperseded } from "./superseded.ts";
