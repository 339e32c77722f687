/** Measures how long commands take to apply, and logs slow ones. */
import { EtcdError, type MemberInstruments, ProtoWriter } from "../../api/index.ts";
import type { LogFields, Logger } from "../../io/index.ts";
import {
  COMMAND_NAMES,
  commandText,
  methodOfCommand,
  PendingResponse,
  type Reply,
} from "../../state/machine/index.ts";

/** Longest command text in a log line, because a transaction may name many keys. */
const TEXT_CHARACTERS_MAX = 4096;

export interface ApplyObserverParts {
  readonly instruments: MemberInstruments;
  readonly logger: Logger;
  readonly limits: { readonly slowApplyMs: number };
}

export class ApplyObserver {
  readonly #parts: ApplyObserverParts;
  /** Two histograms for each kind of command, for failures and successes. */
  readonly #histograms: { observe(seconds: number): void }[] = [];
  slowCount = 0;

  constructor(parts: ApplyObserverParts) {
    this.#parts = parts;
  }

  readonly observe = (kind: number, reply: Reply, seconds: number, data: Uint8Array): void => {
    // Kind 0 marks membership changes, which are no commands.
    if (kind === 0) return;
    const { instruments, limits } = this.#parts;
    const succeeded = !(reply instanceof EtcdError);
    const slot = kind * 2 + (succeeded ? 1 : 0);
    this.#histograms[slot] ??= instruments.applySeconds.with(
      COMMAND_NAMES[kind] ?? "",
      String(succeeded),
    );
    this.#histograms[slot].observe(seconds);
    if (seconds * 1000 >= limits.slowApplyMs) this.#warnOfCommand(kind, reply, seconds, data);
  };

  #warnOfCommand(kind: number, reply: Reply, seconds: number, data: Uint8Array): void {
    this.warn(seconds * 1000, "", () => ({
      request: commandText(data).slice(0, TEXT_CHARACTERS_MAX),
      ...(reply instanceof EtcdError
        ? { response: "", error: reply.message.replace(/^etcdserver: /, "") }
        : { response: `size:${replyBytes(kind, reply)}` }),
    }));
  }

  /** Counts and logs a slow request. As in etcd, `prefix` distinguishes reads from commands. */
  warn(tookMs: number, prefix: string, describe: () => LogFields): void {
    this.slowCount++;
    const { logger, limits } = this.#parts;
    logger.warn("apply request took too long", () => ({
      took: `${tookMs.toFixed(3)}ms`,
      "expected-duration": `${limits.slowApplyMs}ms`,
      prefix,
      ...describe(),
    }));
  }
}

/**
 * Returns the size of a reply without its records, which are read only after the entry, or -1 if
 * finding it would take long.
 */
function replyBytes(kind: number, reply: object): number {
  if (reply instanceof PendingResponse && reply.hasManyOperations) return -1;
  const response = reply instanceof PendingResponse ? reply.outline : reply;
  const writer = new ProtoWriter();
  methodOfCommand(kind)?.encodeResponse(writer, response as never);
  return writer.position;
}
