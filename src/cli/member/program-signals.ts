/** Ties the life of an embedded member to that of its program. `PROGRAM_VARIABLE` describes the protocol. */

import { PROGRAM_VARIABLE } from "../../base/embedding.ts";
import { AWAITING_CALL } from "../../base/embedding-messages.ts";
import type { Logger } from "../../io/index.ts";

/** Maximum time for which a member serves after a signal. systemd kills a service after 90 seconds by default. */
const SIGNAL_DELAY_MS = 60_000;

/** Whether a program has started this member, and follows that protocol. */
export const hasProgram: boolean = process.env[PROGRAM_VARIABLE] !== undefined;

export function hasProgramExited(): boolean {
  return hasProgram && process.ppid !== Number(process.env[PROGRAM_VARIABLE]);
}

/** Calls `onEnd` when the program has stopped the member, or has ended in any way. */
export function onProgramEnd(onEnd: () => void): void {
  process.stdin.once("error", onEnd).once("end", onEnd).resume();
}

let firstCall: Promise<unknown> | undefined;

/** Resolves when the member may take over its archive. See `AWAIT_CALL_VARIABLE`. */
export async function awaitFirstCall(log: Logger): Promise<void> {
  if (firstCall === undefined) {
    firstCall = new Promise((resolve) => process.stdin.once("data", resolve));
    log.info(AWAITING_CALL);
  }
  await firstCall;
}

/**
 * A service manager signals all processes at once, but the program still needs its member to shut down. So a
 * signal only calls `onSignal`, and `stop` follows after a delay.
 */
export function delaySignals(stop: () => void, onSignal: () => void = () => {}): void {
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) {
    process.removeAllListeners(signal).on(signal, () => {
      setTimeout(stop, SIGNAL_DELAY_MS);
      onSignal();
    });
  }
}
