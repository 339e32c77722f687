/**
 * Makes the audit lines of one caller's puts or updates. One object serves all of them, because
 * busy members handle many.
 */
import {
  type AnswerObserver,
  type EtcdError,
  outlineOf,
  type ResponseHeaderInit,
  type UnaryCall,
} from "../../api/index.ts";
import { EFFECTS, effectFields } from "./audit-effects.ts";
import type { AuditWriter } from "./audit-writer.ts";

export interface ObservedMethod {
  readonly name: "Put" | "Txn";
  /** Decodes the request in bytes[start, end). */
  receive(bytes: Uint8Array, start: number, end: number): object;
  /** Returns the request's subject as fields of its line, or null for a call that is not logged. */
  subjectOf(request: object): string | null;
}

export class WriteObserver implements AnswerObserver {
  readonly #writer: AuditWriter;
  readonly #method: ObservedMethod;
  readonly #beginning: string;

  constructor(writer: AuditWriter, method: ObservedMethod, callerFields: string) {
    this.#writer = writer;
    this.#method = method;
    this.#beginning = `"${method.name}"${callerFields}`;
  }

  succeeded(call: UnaryCall<never>, requestBytes: number, response: object): void {
    this.#add(call, requestBytes, outlineOf(response), null);
  }

  failed(call: UnaryCall<never>, requestBytes: number, error: EtcdError): void {
    this.#add(call, requestBytes, {}, error);
  }

  #add(
    { keptRequest, arrivedMs }: UnaryCall<never>,
    requestBytes: number,
    outline: { readonly header?: ResponseHeaderInit },
    error: EtcdError | null,
  ): void {
    const { name, receive, subjectOf } = this.#method;
    // A call keeps its request until it has a command. The command then ends with the request's
    // bytes.
    const request =
      keptRequest instanceof Uint8Array
        ? receive(keptRequest, keptRequest.length - requestBytes, keptRequest.length)
        : keptRequest!;
    const subject = subjectOf(request);
    if (subject === null) return;
    const effect = effectFields(EFFECTS[name]!(request as never), outline, error);
    const revision = outline.header?.revision ?? 0;
    this.#writer.add(this.#beginning + subject + effect, arrivedMs!, revision, error);
  }
}
