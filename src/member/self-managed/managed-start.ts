/** Connects one start of a self-managed member with the listeners and the process around it. */
import type { ArchiveFiles } from "../../archive/index.ts";
import type { PeerState } from "../../self-managed/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import type { MemberListener } from "../network/listeners.ts";
import type { SurveyNetwork } from "../platform.ts";
import type { Leave, MemberHost, RunningMember } from "../running-member.ts";
import type { Config } from "../settings/flag-table.ts";
import { Entrance } from "./enter-cluster.ts";
import { ManagedMember } from "./managed-member.ts";
import { MemberFiles } from "./member-files.ts";
import type { SurveyRequest } from "./survey.ts";
import { ArchiveWaker } from "./wake.ts";

export class ManagedStart {
  readonly #config: Config;
  readonly #host: MemberHost;
  readonly #surveys: SurveyNetwork;
  /** Set by `watch`, before the listeners of the member open. */
  #managed: ManagedMember | null = null;
  #listeners: MemberListener[] = [];

  constructor(config: Config, host: MemberHost, surveys: SurveyNetwork) {
    this.#config = config;
    this.#host = host;
    this.#surveys = surveys;
  }

  respond(request: SurveyRequest): PeerState {
    return this.#managed!.respond(request);
  }

  /** Resolves once the member is a voter, because only a voter admits clients. */
  admit(): Promise<void> {
    return this.#managed!.admit();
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
      finder: this.#surveys.finder,
      archive,
      isStopping: () => running.isStopping,
      onLeaving: () => running.onLeaving(),
      onLostQuorum: () => running.serveEarly("no-quorum"),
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
      finder: this.#surveys.finder,
      waker: archive === undefined ? null : new ArchiveWaker(archive, options),
      mayWakeAfterCrash: this.#config["wake-after-crash"],
      forbidsBootstrap: this.#config["forbid-bootstrap"],
    });
    this.#listeners = this.#surveys.createListeners(entrance);
    await Promise.all(this.#listeners.map((listener) => listener.start()));
    return entrance;
  }

  async closeEntrance(): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.stop(0)));
  }
}
