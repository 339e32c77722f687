/**
 * Sends and answers surveys on the peer port. A survey uses the path of Raft's connections, so the same
 * certificates are required, and it also proves that the caller knows the cluster's token.
 */
import type * as z from "zod/mini";
import { jsonText } from "../../base/json-ids.ts";
import type { ListenerOptions } from "../../http/index.ts";
import { newBunDigest } from "../../io/bun/index.ts";
import { lookupSrv, Nameservers, type SrvResolver, srvUrl } from "../../io/dns/index.ts";
import type { Clock } from "../../io/index.ts";
import { checkJoinSecret, fetchPeerPage, PEER_PATH, refuseUpgrade } from "../../peer/index.ts";
import type { PeerState } from "../../self-managed/index.ts";
import { memberCertificateProblem } from "../../tls/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { SRV_PREFIX } from "../settings/self-managed-checks.ts";
import { isSecureUrl } from "../settings/urls.ts";
import { joinSecrets } from "./join-secrets.ts";
import {
  type PeerFinder,
  QUERY_TIMEOUT_MS,
  SURVEY_REQUEST,
  SURVEY_RESPONSE,
  type SurveyRequest,
} from "./survey.ts";
import { tokenDigest } from "./token-digest.ts";

type UpgradeHandler = NonNullable<ListenerOptions["upgrade"]>;

const SURVEY_FIELD = "cairn-survey";
const TOKEN_FIELD = "cairn-token";
const LINGER_MS = 1000;
const ERROR_TEXT_MAX = 200;

export function socketFinder(
  config: Config,
  resolver: SrvResolver = new Nameservers(),
): PeerFinder {
  const tlsFiles = tlsFilesOf(config, "peer");
  const token = proofOf(config);
  const join = joinSecrets(config);
  const scheme = isSecureUrl(config["initial-advertise-peer-urls"][0]!) ? "https" : "http";
  const items = config["peer-discovery"];
  const names = items.filter((item) => item.startsWith(SRV_PREFIX));
  return {
    async discover() {
      const urls = items.filter((item) => !names.includes(item));
      const errors = new Map<string, string>();
      for (const name of names) {
        const targets = await lookupSrv(resolver, name.slice(SRV_PREFIX.length));
        if ("failure" in targets) errors.set(name, targets.failure);
        else urls.push(...targets.map((target) => srvUrl(scheme, target)));
      }
      return { urls, errors };
    },
    async query(url, request, timeoutMs = QUERY_TIMEOUT_MS) {
      const page = await fetchPeerPage(
        url,
        PEER_PATH,
        tlsFiles,
        timeoutMs,
        [
          [SURVEY_FIELD, encode(request)],
          [TOKEN_FIELD, token],
        ],
        join,
      );
      if ("error" in page) return { kind: "unknown", error: withCertificateHint(url, page.error) };
      const state = page.status === 200 ? decode(page.body, SURVEY_RESPONSE) : null;
      const error =
        page.status === 403 || page.status === 412
          ? page.body.trim().slice(0, ERROR_TEXT_MAX)
          : "it does not run with --self-managed";
      return state ?? { kind: "unknown", error };
    },
  };
}

/**
 * Returns a handler that answers surveys. Other connections go to `next`, or are rejected without it.
 * All of them must first prove the join secret, because a Raft connection can read and change everything.
 */
export function surveyHandler(
  config: Config,
  clock: Clock,
  respond: (request: SurveyRequest) => PeerState,
  next?: UpgradeHandler,
): UpgradeHandler {
  const tlsFiles = tlsFilesOf(config, "peer");
  // Comparing digests keeps the time of the comparison from revealing the token.
  const expected = tokenDigest(newBunDigest, "check", proofOf(config));
  const responseTo = (headers: ReadonlyMap<string, string>, socket: object): [number, string] => {
    const text = headers.get(SURVEY_FIELD);
    if (text === undefined) return [503, "the member has no data yet"];
    const problem = tlsFiles === undefined ? null : memberCertificateProblem(socket, tlsFiles);
    if (problem !== null) return [403, problem];
    if (tokenDigest(newBunDigest, "check", headers.get(TOKEN_FIELD) ?? "") !== expected) {
      return [403, "it has a different --initial-cluster-token"];
    }
    const request = decode(text, SURVEY_REQUEST);
    return request === null
      ? [412, "the status request is malformed"]
      : [200, encode(respond(request))];
  };
  const join = joinSecrets(config);
  return {
    path: PEER_PATH,
    accept(request, socket, head) {
      const { headers } = request;
      const serve = (isAccepted: boolean): void => {
        if (isAccepted && next !== undefined && !headers.has(SURVEY_FIELD)) {
          next.accept(request, socket, head);
          return;
        }
        socket.on("error", () => socket.destroy());
        if (isAccepted) refuseUpgrade(socket, ...responseTo(headers, socket));
        else
          refuseUpgrade(socket, 403, "it requires a join secret", [["Cairn-Cause", "join-secret"]]);
        clock.setTimer(LINGER_MS, () => socket.destroy()).unref?.();
      };
      if (join === undefined) serve(true);
      else checkJoinSecret(join, clock, headers, socket, serve);
    },
  };
}

/** A peer that rejects the caller's certificate closes the connection without giving a reason. */
function withCertificateHint(url: string, error: string): string {
  return isSecureUrl(url) && /closed|reset|EOF|EPIPE|alert/i.test(error)
    ? `${error}; it may not trust this member's peer certificate`
    : error;
}

function proofOf(config: Config): string {
  return tokenDigest(newBunDigest, "survey", config["initial-cluster-token"]);
}

/** Names may have any characters, but these HTTP messages carry only ASCII. */
function encode(value: object): string {
  return encodeURIComponent(jsonText(value));
}

function decode<Value>(text: string, schema: z.ZodMiniType<Value>): Value | null {
  try {
    return schema.parse(JSON.parse(decodeURIComponent(text)));
  } catch {
    return null;
  }
}
