/** The listeners with which a self-managed member responds to surveys, before and after it has data. */
import { waitingHeaders } from "../../base/causes.ts";
import {
  type FetchHandler,
  Listener,
  type ListenerOptions,
  sizedResponse,
} from "../../http/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import { Background } from "../../io/index.ts";
import { PEER_CONNECTIONS_MAX, peerHeaderTimeoutMs, peerHostsOf } from "../network/listeners.ts";
import type { PeerSide } from "../network/peer-side.ts";
import type { PreparedTls } from "../network/prepare-tls.ts";
import type { ListenerHooks, SurveyNetwork } from "../platform.ts";
import type { Entrance } from "./enter-cluster.ts";
import type { PeerFinder } from "./survey.ts";
import { socketFinder, surveyHandler } from "./survey-sockets.ts";

export class SurveyListeners implements SurveyNetwork {
  readonly finder: PeerFinder;
  readonly #prepared: PreparedTls;
  readonly #log: RootLogger;
  readonly #clock = new BunClock();

  constructor(prepared: PreparedTls, log: RootLogger) {
    this.finder = socketFinder(prepared.config);
    this.#prepared = prepared;
    this.#log = log;
  }

  /** Returns a peer side that also responds to surveys. */
  withSurveys(peers: PeerSide, respond: ListenerHooks["respondToSurvey"]): PeerSide {
    const { config } = this.#prepared;
    return {
      ...peers,
      listen: (member, clientFetch) => {
        const handlers = peers.listen(member, clientFetch);
        const upgrade = surveyHandler(config, this.#clock, respond, handlers.upgrade);
        return { ...handlers, upgrade };
      },
    };
  }

  /** The client URLs stay closed, so that clients turn to other members at once. */
  createListeners(entrance: Entrance): Listener[] {
    const clock = this.#clock;
    const { config, certificates } = this.#prepared;
    const fetch: FetchHandler = (_request, { target }) =>
      /^\/livez\b/.test(target)
        ? sizedResponse("ok\n", 200, {})
        : sizedResponse(
            `this member has no data: ${entrance.activity}\n`,
            503,
            waitingHeaders({ cause: "no-data", detail: entrance.activity }),
          );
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
        logger: this.#log.named("http/listener"),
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
