/** The codes with which a member tells `doctor` why a peer connection fails, or why it serves no requests. */

export const PEER_CAUSES = [
  "not-a-member",
  "join-secret",
  "other-cluster",
  "other-member",
  "incompatible",
  "no-tls",
  "certificate",
  "closed-after-handshake",
  "handshake-timeout",
  "timeout",
  "unreachable",
] as const;

export type PeerCause = (typeof PEER_CAUSES)[number];

export const WAITING_CAUSES = [
  "no-data",
  "disk-full",
  "repair",
  "catching-up",
  "no-quorum",
] as const;

export interface Waiting {
  readonly cause: (typeof WAITING_CAUSES)[number];
  /** A text for the operator, which may be empty. */
  readonly detail: string;
}

/** Header of the responses of a process that waits. Its value is a `Waiting`, in the form of a URL's query. */
export const WAITING_HEADER = "Cairn-Waiting";

export function waitingHeaders({ cause, detail }: Waiting): Record<string, string> {
  return { [WAITING_HEADER]: new URLSearchParams({ cause, detail }).toString() };
}
