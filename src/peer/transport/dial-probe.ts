/**
 * Tests whether a connected member would accept a new connection. An open connection survives a wrong peer URL, a
 * new firewall rule or a bad certificate, which would otherwise be noticed only after the next restart.
 */

import type { Timer } from "../../io/index.ts";
import { ChannelRace, type ChannelTarget } from "../connection/channel-race.ts";
import { ChannelFailure } from "../connection/open-channel.ts";
import type { PeerServices } from "../connection/peer-services.ts";
import type { DialProblem } from "../connection/peer-socket.ts";

/** Time for which a success is not tested again. */
const SUCCESS_KEPT_MS = 1000;

export class DialProbe {
  /** Why the latest probe failed, or null. */
  error: DialProblem | null = null;
  readonly #services: PeerServices;
  #running: { race: ChannelRace; timer: Timer; ended: PromiseWithResolvers<void> } | null = null;
  #succeededMs = Number.NEGATIVE_INFINITY;

  constructor(services: PeerServices) {
    this.#services = services;
  }

  /** Resolves once `error` is current. The member sees an attempt of a dial that was not chosen. */
  run(target: ChannelTarget, timeoutMs: number): Promise<void> {
    const { clock } = this.#services.options;
    if (clock.monotonicMs() - this.#succeededMs < SUCCESS_KEPT_MS) return Promise.resolve();
    this.#running ??= {
      race: new ChannelRace(this.#services, target, (outcome) => {
        if (outcome instanceof ChannelFailure) return this.#end(outcome);
        outcome.socket.destroy();
        this.#succeededMs = clock.monotonicMs();
        this.#end(null);
      }),
      timer: clock.setTimer(timeoutMs, () => this.#end(this.#running!.race.timeout())),
      ended: Promise.withResolvers<void>(),
    };
    return this.#running.ended.promise;
  }

  /** Cancels a running probe, and forgets the result. */
  reset(): void {
    this.#succeededMs = Number.NEGATIVE_INFINITY;
    this.#end(null);
  }

  #end(error: DialProblem | null): void {
    this.error = error;
    this.#running?.race.cancel();
    this.#running?.timer.cancel();
    this.#running?.ended.resolve();
    this.#running = null;
  }
}
