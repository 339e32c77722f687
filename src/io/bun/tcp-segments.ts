import { libc } from "./libc.ts";

/** Positions of `tcpi_total_retrans` and `tcpi_data_segs_out` in Linux's `struct tcp_info`, in words of 32 bits. */
const RETRANSMITTED = 25;
const SENT = 39;

const info = new Uint32Array(SENT + 1);

/** Returns the kernel's counts of data segments for a socket of node:net or node:tls, or null if there are none. */
export function countTcpSegments(socket: object): { sent: number; retransmitted: number } | null {
  const descriptor = (socket as { _handle?: { fd?: number } | null })._handle?.fd;
  if (descriptor === undefined || !libc()?.readTcpInfo(descriptor, info)) return null;
  return { sent: info[SENT]!, retransmitted: info[RETRANSMITTED]! };
}
