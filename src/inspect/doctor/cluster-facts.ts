/** Facts that the checks look at. */

import type { AlarmMember, SpaceUse } from "../../api/index.ts";
import type { Waiting } from "../../base/causes.ts";
import type { Fact, MemberReport } from "./member-report.ts";

export interface MemberFacts {
  readonly id: bigint;
  /** "" if it was never started. */
  readonly name: string;
  readonly isLearner: boolean;
  /** First client URL; "" if the member was never started. */
  readonly endpoint: string;
  readonly clientUrls: readonly string[];
  /** Null if it answers; else the reason why it does not. */
  readonly problem: string | null;
  /** Whether `problem` concerns only the connection from another member, so that its clients may still reach it. */
  readonly isSeenFromPeer?: boolean;
  /** What it waits for, if it runs but serves no requests. */
  readonly waiting?: Fact<Waiting>;
  /** Whether it has accepted a connection, but let a request time out. */
  readonly isSlow?: boolean;
  /** Null if neither the member nor one of its peers has provided it. */
  readonly report: MemberReport | null;
}

/** The cluster as one endpoint reports it. */
export interface EndpointView {
  readonly endpoint: string;
  readonly clusterId: bigint;
  /** 0n while it knows none. */
  readonly leader: bigint;
  readonly memberIds: readonly bigint[];
}

export interface MemberCopies {
  /** In hexadecimal. */
  readonly memberId: string;
  readonly endpoints: readonly string[];
}

export interface PrefixFacts {
  /** The largest prefixes, in descending order. Their sizes are estimates. */
  readonly prefixes: readonly SpaceUse[];
  /** Space of keys and history that those do not explain. */
  readonly unattributedBytes: Fact<number>;
}

export interface ClusterFacts {
  /** Views of the given endpoints and of the members that respond. */
  readonly views: Fact<readonly EndpointView[]>;
  /** Members for which separate processes respond, with one given endpoint for each process. */
  readonly copies?: readonly MemberCopies[];
  readonly nowMs: number;
  readonly members: readonly MemberFacts[];
  /** Whether etcd runs the voters. It knows neither name nor client URL of a `cairn follow`. */
  readonly isOfEtcd: boolean;
  readonly alarms: Fact<readonly AlarmMember[]>;
  /** True if the cluster has shown a quorum, and false if its members report no leader. */
  readonly hasQuorum: Fact<boolean>;
  /** Members that the other members cannot reach. */
  readonly downIds: Fact<readonly bigint[]>;
  readonly isAuthEnabled: Fact<boolean>;
  /** Whether the members that answered were asked without a client certificate. */
  readonly isAskedAnonymously: Fact<boolean>;
  readonly space: Fact<PrefixFacts>;
}
