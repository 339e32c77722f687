/** Derives causes from the messages of etcd and of releases that send no codes. No check reads such messages itself. */
import type { PeerProblem } from "../../api/answers/index.ts";
import type { PeerCause, Waiting } from "../../base/causes.ts";

const PEER_PATTERNS: readonly (readonly [RegExp, PeerCause])[] = [
  [/not a cairn member|the response is not HTTP/, "not-a-member"],
  [/join secret/, "join-secret"],
  [/cluster ID mismatch/, "other-cluster"],
  [/member ID mismatch/, "other-member"],
  [/incompatible/, "incompatible"],
  [/does not look like a TLS handshake/, "no-tls"],
  [/^https:.*connection closed without a response/, "closed-after-handshake"],
  [/certificate/, "certificate"],
  [/timeout|timed out|not responded|does not respond/, "timeout"],
  [/unreachable|no route/, "unreachable"],
];

const WAITING_PATTERNS: readonly (readonly [RegExp, Waiting["cause"]])[] = [
  [/^this member has no data: (.+)/, "no-data"],
  [/waiting for disk space: ([^"\n]*)/, "disk-full"],
  [/the member is repairing its database()/, "repair"],
];

export function causeOf({ cause, error }: Omit<PeerProblem, "memberId">): PeerCause | undefined {
  return cause ?? PEER_PATTERNS.find(([pattern]) => pattern.test(error))?.[1];
}

export function waitingOfText(text: string): Waiting | undefined {
  const [pattern, cause] = WAITING_PATTERNS.find(([each]) => each.test(text)) ?? [];
  return cause && { cause, detail: pattern!.exec(text)![1]! };
}
