/**
 * Writes the audit log: one JSON line for every call that changes something or deals with users. A
 * line names the user, address, method, keys, revision, result and duration. Values and passwords
 * are never written.
 */
import {
  type CallContext,
  EtcdError,
  type MethodHandler,
  type MethodName,
  type MethodRow,
  ObservedCall,
  outlineOf,
  ReceivedWrite,
  type ResponseHeaderInit,
  receivePut,
  receiveTxn,
  type UnaryCall,
} from "../../api/index.ts";
import type { Access } from "../access/access.ts";
import { AuditSubjects } from "../methods/audit-subjects.ts";
import { METHOD_RULES, type MethodRule } from "../methods/method-rules.ts";
import { keptMessage } from "../requests/kept-message.ts";
import { type AuditCaller, AuditCallers } from "./audit-callers.ts";
import { AuditWriter, type AuditWriterParts } from "./audit-writer.ts";
import { type ObservedMethod, WriteObserver } from "./write-observer.ts";

export interface AuditOptions extends Pick<AuditWriterParts, "write"> {
  /** Audits only calls that touch a key with this prefix, and calls without keys; "" for all. */
  readonly prefix: string;
  /** Audits only these users and methods; empty for all. */
  readonly users: readonly string[];
  readonly methods: readonly string[];
}

export interface AuditParts extends Omit<AuditWriterParts, "write"> {
  readonly options: AuditOptions;
  readonly access: Access;
}

/** Methods whose requests mostly arrive still encoded, with what decodes them. */
const RECEIVERS = { Put: receivePut, Txn: receiveTxn };

interface AnswerHeader {
  readonly header?: ResponseHeaderInit;
}

export class AuditLog {
  readonly #parts: AuditParts;
  readonly #about: AuditSubjects;
  readonly #callers: AuditCallers;
  readonly #writer: AuditWriter;

  constructor(parts: AuditParts) {
    this.#parts = parts;
    this.#about = new AuditSubjects(parts.options.prefix);
    this.#callers = new AuditCallers(parts.options.users);
    this.#writer = new AuditWriter({ ...parts, write: parts.options.write });
  }

  /** Wraps a method so that its calls are logged, if METHOD_RULES names their subject. */
  audit({ name }: MethodRow, handler: MethodHandler): MethodHandler {
    const { audit }: MethodRule = METHOD_RULES[name];
    const { methods } = this.#parts.options;
    if (audit === undefined || (methods.length > 0 && !methods.includes(name))) return handler;
    const subjectOf = (request: unknown) => audit(request as never, this.#about);
    const wrapped = this.#wrapped(name, handler, subjectOf);
    if (name !== "Put" && name !== "Txn") return wrapped;
    return this.#observed({ name, receive: RECEIVERS[name], subjectOf }, handler, wrapped);
  }

  /** Begins the line of a call outside etcd's API. The returned function completes it. */
  begin(method: string, context: CallContext): (subject: string, error: EtcdError | null) => void {
    const { clock, options } = this.#parts;
    const { isAudited, fields } = this.#lateCallerOf(context);
    const startMs = clock.monotonicMs();
    return (subject, error) => {
      if (!isAudited || options.methods.length > 0) return;
      this.#writer.add(`"${method}"${fields}${subject}`, startMs, 0, error);
    };
  }

  flush(): void {
    this.#writer.flush();
  }

  #wrapped(
    method: MethodName,
    handler: MethodHandler,
    subjectOf: ObservedMethod["subjectOf"],
  ): MethodHandler {
    const { clock } = this.#parts;
    return (request, call: UnaryCall<never>) => {
      // The caller is identified before the call, because a new password ends the token that it was
      // set with.
      const caller = this.#callerOf(call.context);
      // The bytes of a request are only valid until the handler returns, so its subject is read now.
      const subject = caller?.isAudited === false ? null : subjectOf(request);
      if (subject === null) {
        handler(request, call as never);
        return;
      }
      const startMs = call.arrivedMs ?? clock.monotonicMs();
      const onEnd = (response: AnswerHeader, error: EtcdError | null): void => {
        const { header } = outlineOf(response) as AnswerHeader;
        const { isAudited, fields } = caller ?? this.#lateCallerOf(call.context);
        if (!isAudited) return;
        const revision = header?.revision ?? 0;
        this.#writer.add(`"${method}"${fields}${subject}`, startMs, revision, error);
      };
      handler(request, new ObservedCall(call, onEnd) as never);
    };
  }

  /** Observes writes that are still encoded. Other calls go to `wrapped`. */
  #observed(method: ObservedMethod, handler: MethodHandler, wrapped: MethodHandler): MethodHandler {
    const { name } = method;
    return (request: object, call: UnaryCall<never>) => {
      const isReceived = request instanceof ReceivedWrite;
      const caller = isReceived && call.observe !== undefined ? this.#callerOf(call.context) : null;
      if (!isReceived || caller === null) {
        wrapped(request as never, call as never);
        return;
      }
      if (caller.isAudited) {
        caller.observers[name] ??= new WriteObserver(this.#writer, method, caller.fields);
        call.keepRequest!(request);
        call.observe!(caller.observers[name], request.end - request.start);
      }
      handler(request as never, call as never);
      // The call is still pending without a command. Its request is copied, because its buffer will
      // be reused.
      if (call.keptRequest === request) call.keepRequest!(keptMessage(request));
    };
  }

  /** Returns null if the call's token is invalid, or not known here yet. */
  #callerOf(context: CallContext): AuditCaller | null {
    // A cleanup is logged in the name of the user whose request failed.
    const original = context.isCleanup === true ? { ...context, isCleanup: false } : context;
    const identity = this.#parts.access.identify(original);
    return identity instanceof EtcdError ? null : this.#callers.find(identity.userName, context);
  }

  /**
   * Identifies the caller when the call ends. By then a token that another member issued may have
   * arrived.
   */
  #lateCallerOf(context: CallContext): AuditCaller {
    return this.#callerOf(context) ?? this.#callers.find("", context);
  }
}
