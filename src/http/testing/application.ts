/** The HTTP application over services in memory, for tests. */
import {
  type CallTracer,
  errPermissionDenied,
  OPEN_POLICY,
  type RequestPolicy,
  type Services,
  type SlowCallObserver,
} from "../../api/index.ts";
import { Background, type Clock, type Logger, silentLogger } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { FetchHandler, RequestInfo } from "../fetch/fetch-handler.ts";
import { ByteBudget } from "../http2/index.ts";
import { type CallCounters, gatewayPart } from "../json/index.ts";
import { accessPart } from "../pages/access-control.ts";
import { createApplication } from "../pages/application.ts";
import { debugTopPart, type ReadTop } from "../pages/debug-top.ts";
import { debugVarsPart } from "../pages/debug-vars.ts";
import { type HealthCounters, healthPart } from "../pages/health.ts";
import { metricsPart } from "../pages/metrics.ts";
import { versionPart } from "../pages/version.ts";
import { FakeServices } from "./services.ts";

export interface TestApplication {
  readonly fake: FakeServices;
  readonly clock: SimClock;
  /** For a listener. */
  readonly handler: FetchHandler;
  fetch(path: string, init?: RequestInit, info?: Partial<RequestInfo>): Promise<Response>;
  /** The status and body of a POST. */
  post(
    path: string,
    body: string | ReadableStream<Uint8Array>,
    headers?: Record<string, string>,
  ): Promise<[number, string]>;
}

export interface TestOptions {
  readonly services: Services;
  readonly clock: SimClock;
  readonly logger: Logger;
  /** "metrics" has only probes and metrics. */
  readonly scope: "client" | "metrics";
  readonly gateway: boolean;
  readonly corsOrigins: readonly string[];
  readonly hostWhitelist: readonly string[];
  readonly certificateNamesCount: () => boolean;
  readonly counters: CallCounters | null;
  readonly tracer: CallTracer | null;
  readonly slowCalls: SlowCallObserver | null;
  readonly healthCounters: HealthCounters | null;
  readonly messageBytesMax: () => number;
  readonly renderMetrics: () => string;
  readonly readTop: ReadTop;
  readonly policy: RequestPolicy;
}

export function testApplication(changes: Partial<TestOptions> = {}): TestApplication {
  const fake = new FakeServices();
  const options: TestOptions = {
    services: fake.services,
    clock: new SimClock(),
    logger: silentLogger,
    scope: "client",
    gateway: true,
    corsOrigins: ["*"],
    hostWhitelist: ["*"],
    certificateNamesCount: () => false,
    counters: null,
    tracer: null,
    slowCalls: null,
    healthCounters: null,
    messageBytesMax: () => 2 * 1024 * 1024,
    renderMetrics: () => "up 1\n",
    readTop: (_, done) => done(errPermissionDenied),
    policy: OPEN_POLICY,
    ...changes,
  };
  const { clock, logger, healthCounters: counters } = options;
  const { health } = options.services;
  // Long work continues by itself, without the test moving the clock.
  const soon = (fire: () => void): void => void setImmediate(fire);
  const background = new Background({ monotonicMs: () => clock.monotonicMs(), soon } as Clock);
  const probes = [
    accessPart(options),
    healthPart({ health, clock, logger, requestTimeoutMs: 7000, counters }),
    metricsPart(() => [options.renderMetrics()], background),
  ];
  const pages = [
    versionPart(health),
    debugVarsPart(clock, () => ({ cmdline: ["cairn"], b: 1, unknown: undefined })),
    debugTopPart(clock, options.readTop),
    ...(options.gateway ? [gatewayPart({ ...options, background })] : []),
  ];
  const handler = createApplication(
    options.scope === "client" ? [...probes, ...pages] : probes,
    logger,
  );
  const info = {
    peerName: "",
    isVerified: false,
    peerAddress: "127.0.0.1:1",
    isTls: false,
    httpVersion: "1.1",
    requests: new ByteBudget().open(),
    answers: new ByteBudget().open(),
  } as const;
  const fetch: TestApplication["fetch"] = async (path, init = {}, changed = {}) => {
    const request = new Request(`http://localhost:2379${path}`, init);
    if (!request.headers.has("host")) request.headers.set("host", "localhost:2379");
    return handler(request, { ...info, target: path, ...changed });
  };
  return {
    fake,
    clock,
    handler,
    fetch,
    post: async (path, body, headers = {}) => {
      const response = await fetch(path, { method: "POST", body, headers });
      return [response.status, await response.text()];
    },
  };
}
