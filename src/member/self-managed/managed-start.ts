/** Connects one start of a self-managed member with the listeners and the process around it. */
import type { ArchiveFiles } from "../../archive/index.ts";
import {
  type FetchHandler,
  Listener,
  type ListenerOptions,
  sizedResponse,
} from "../../http/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { Background } from "../../io/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { PEER_CONNECTIONS_MAX, peerHeaderTimeoutMs, peerHostsOf } from "../network/listeners.ts";
import type { PeerSide } from "../network/peer-side.ts";
import type { PreparedTls } from "../network/prepare-tls.ts";
import type { Leave, MemberHost, RunningMember } from "../running-member.ts";
import { Entrance } from "./enter-cluster.ts";
import { ManagedMember } from "./managed-member.ts";
import { MemberFiles } from "./member-files.ts";
import type { PeerFinder } from "./survey.ts";
import { socketFinder, surveyHandler } from "./survey-sockets.ts";
import { ArchiveWaker } from "./wake.ts";

export class ManagedStart {
  readonly #prepared: PreparedTls;
  readonly #host: MemberHost;
  readonly #finder: PeerFinder;
  /** Set by `watch`, before the listeners of the member open. */
  #managed: ManagedMember | null = null;
  #listeners: Listener[] = [];

  constructor(prepared: PreparedTls, host: MemberHost) {
    this.#prepared = prepared;
    this.#host = host;
    this.#finder = socketFinder(prepared.config);
  }

  /** Returns a peer side that also answers surveys, and admits clients only to a voter. */
  answerSurveys(peers: PeerSide): PeerSide {
    return {
      ...peers,
      admit: () => this.#managed!.admit(),
      listen: (member, clientFetch) => {
        const handlers = peers.listen(member, clientFetch);
        const upgrade = surveyHandler(
          this.#prepared.config,
          new BunClock(),
          (request) => this.#managed!.respond(request),
          handlers.upgrade,
        );
        return { ...handlers, upgrade };
      },
    };
  }

  /** Returns the options to open the member with. */
  manage(options: MemberOptions): MemberOptions {
    return {
      ...options,
      initialClusterState: "existing",
      onRemoved: () => this.#managed!.onRemoved(),
      onLostLog: ({ message }) => this.#managed!.leave(`its log was rolled back: ${message}`),
    };
  }

  checkPeers(isPreview: boolean): Promise<string | null> {
    return this.#managed!.checkPeers(isPreview);
  }

  setAside(options: MemberOptions, reason: string): void {
    new MemberFiles(options).setAside(reason);
  }

  /** Begins to manage an opened member. Resolves if it must leave its cluster. */
  watch(running: RunningMember, archive: ArchiveFiles | null): Promise<Leave> {
    this.#managed = new ManagedMember({
      member: running.member,
      finder: this.#finder,
      archive,
      isStopping: () => running.isStopping,
      onLeaving: () => running.onLeaving(),
      onLostQuorum: () => {
        // A failure is reported when the member becomes ready and starts its listeners again.
        for (const each of running.listeners.client)
          Promise.try(() => each.start()).catch(() => {});
      },
    });
    return this.#managed.outcome;
  }

  /** Responds to peers and probes while the member has no data. */
  async openEntrance(
    options: MemberOptions,
    openArchive: () => Promise<ArchiveFiles> | undefined,
  ): Promise<Entrance> {
    this.#host.waiting?.();
    const archive = await openArchive();
    const entrance = new Entrance({
      options,
      finder: this.#finder,
      waker: archive === undefined ? null : new ArchiveWaker(archive, options),
      mayWakeAfterCrash: this.#prepared.config["wake-after-crash"],
      forbidsBootstrap: this.#prepared.config["forbid-bootstrap"],
    });
    this.#listeners = this.#listenersOf(entrance, options);
    await Promise.all(this.#listeners.map((listener) => listener.start()));
    return entrance;
  }

  async closeEntrance(): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.stop(0)));
  }

  /** The client URLs stay closed, so that clients turn to other members at once. */
  #listenersOf(entrance: Entrance, { clock }: MemberOptions): Listener[] {
    const { config, certificates } = this.#prepared;
    const fetch: FetchHandler = (_request, { target }) =>
      /^\/livez\b/.test(target)
        ? sizedResponse("ok\n", 200, {})
        : sizedResponse(`this member has no data: ${entrance.activity}\n`, 503, {});
    const background = new Background(clock);
    const open = (
      url: string,
      side: "client" | "peer",
      extra: Partial<ListenerOptions>,
    ): Listener =>
      new Listener({
        url,
        clock,
        fetch,
        background,
        logger: this.#host.log.named("http/listener"),
        reusePort: config["socket-reuse-port"],
        connectionsMax: PEER_CONNECTIONS_MAX,
        headerTimeoutMs: peerHeaderTimeoutMs(config),
        ...(certificates[side] === undefined ? {} : { tls: certificates[side] }),
        ...extra,
      });
    const peer = {
      name: "peer",
      upgrade: surveyHandler(config, clock, (request) => entrance.respond(request)),
      memberHosts: () => peerHostsOf(config, null),
    };
    return [
      ...config["listen-peer-urls"].map((url) => open(url, "peer", peer)),
      ...config["listen-metrics-urls"].map((url) => open(url, "client", {})),
    ];
  }
}
