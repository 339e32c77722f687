/**
 * Interface between a member and its peers, which run cairn, or etcd while the member follows an
 * etcd cluster.
 */
import type { FetchHandler, ListenerOptions } from "../../http/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { MemberEdge, MemberOptions } from "../../server/index.ts";
import type { EtcdCluster, RemoteCluster } from "../../storage/index.ts";
import type { CertificateReload } from "../../tls/index.ts";
import type { Config } from "../settings/flag-table.ts";

export interface PeerSide {
  /** Cluster reported by running members; undefined if nobody had to be asked. */
  readonly remoteCluster: RemoteCluster | undefined;
  readonly transport: PeerTransport;
  /** Options that override the configuration. */
  readonly settings: Partial<MemberOptions>;
  /** Called before a data directory of etcd is converted. Throws StartProblem to prevent that. */
  readonly beforeTakeover?: (cluster: EtcdCluster) => Promise<void>;
  /**
   * Called when the member's files are open and its id is known, before anything runs. `cutOver`
   * restarts a follower as a cluster of one, and resolves when that serves clients.
   */
  opened(member: MemberEdge, cutOver: () => Promise<void>): void;
  /**
   * Called instead of `opened` if the database is corrupt, so that the transport can fetch another.
   * Absent if the peers cannot send theirs.
   */
  identify?(memberId: bigint, clusterId: bigint): void;
  /**
   * Called when the peer URLs are being served. Throws StartProblem if the member may not take
   * part.
   */
  meet?(member: MemberEdge): Promise<void>;
  /** Called when the member is ready. Clients are admitted once the promise resolves. */
  ready?(member: MemberEdge): Promise<void>;
  /** Returns the handlers of the peer URLs. */
  listen(member: MemberEdge, clientFetch: FetchHandler): Pick<ListenerOptions, "fetch" | "upgrade">;
}

/** Called after the settings are checked. Throws StartProblem. */
export type FindPeers = (
  config: Config,
  peerTls: CertificateReload | undefined,
  log: RootLogger,
) => Promise<PeerSide>;
