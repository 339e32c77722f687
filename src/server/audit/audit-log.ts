/**
 * Writes the audit log: one JSON line for every call that changes something or deals with users. A
 * line names the user, address, method, keys, effect, result and duration. Values and passwords
 * are never written.
 */
import {
  type CallContext,
  EtcdError,
  errAuthFailed,
  errAuthOldRevision,
  errInvalidAuthToken,
  errPermissionDenied,
  errUserEmpty,
  type MethodHandler,
  type MethodName,
  type MethodRow,
  ObservedCall,
  outlineOf,
  type RangeRequest,
  ReceivedWrite,
  type RequestOp,
  type ResponseHeaderInit,
  receivePut,
  receiveTxn,
  type TxnRequest,
  type UnaryCall,
} from "../../api/index.ts";
import type { Access } from "../access/access.ts";
import { AuditSubjects } from "../methods/audit-subjects.ts";
import { METHOD_RULES, type MethodRule } from "../methods/method-rules.ts";
import { keptMessage } from "../requests/kept-message.ts";
import { type AuditCaller, AuditCallers } from "./audit-callers.ts";
import { EFFECTS, effectFields, UNCHANGED } from "./audit-effects.ts";
import { AuditWriter, type AuditWriterParts } from "./audit-writer.ts";
import { RestoreAudit } from "./restore-audit.ts";
import { type ObservedMethod, WriteObserver } from "./write-observer.ts";

export interface AuditOptions extends Pick<AuditWriterParts, "write"> {
  /** Called by the owner of the options, because a start may fail before it has built a member. */
  readonly close?: () => void;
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

const KEY_WRITES: readonly string[] = ["Put", "DeleteRange", "Txn"];
const DENIALS: readonly EtcdError[] = [
  errPermissionDenied,
  errUserEmpty,
  errAuthFailed,
  errAuthOldRevision,
  errInvalidAuthToken,
];

interface AnswerHeader {
  readonly header?: ResponseHeaderInit;
}

export class AuditLog {
  readonly restores: RestoreAudit;
  readonly #parts: AuditParts;
  readonly #about: AuditSubjects;
  readonly #callers: AuditCallers;
  readonly #writer: AuditWriter;

  constructor(parts: AuditParts) {
    this.#parts = parts;
    this.#about = new AuditSubjects(parts.options.prefix);
    this.#callers = new AuditCallers(parts.options.users);
    this.#writer = new AuditWriter({ ...parts, write: parts.options.write });
    const callerFields = (context: CallContext): string => this.#lateCallerOf(context).fields;
    this.restores = new RestoreAudit(this.#writer, parts.clock, callerFields);
  }

  /** Wraps a method so that its calls are logged, if METHOD_RULES names their subject. */
  audit({ name }: MethodRow, handler: MethodHandler): MethodHandler {
    const { audit }: MethodRule = METHOD_RULES[name];
    const { methods } = this.#parts.options;
    const isSelected = (method: string): boolean =>
      methods.length === 0 || methods.includes(method);
    if (name === "Range" && KEY_WRITES.some(isSelected)) return this.#deniedReads(handler);
    if (audit === undefined) return handler;
    const subjectOf = (request: unknown) => audit(request as never, this.#about);
    const wrapped = this.#wrapped(name, handler, subjectOf);
    if (!isSelected(name)) {
      if (name !== "Txn" || !KEY_WRITES.some(isSelected)) return handler;
      // The HTTP API sends its puts and deletes as transactions.
      return (request: TxnRequest, call: UnaryCall<never>) => {
        const isLogged = call.context.httpWrite !== undefined && hasOperation(request, methods);
        (isLogged ? wrapped : handler)(request as never, call as never);
      };
    }
    if (name !== "Put" && name !== "Txn") return wrapped;
    return this.#observed({ name, receive: RECEIVERS[name], subjectOf }, handler, wrapped);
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
      const effect = EFFECTS[method]?.(request);
      const onEnd = (response: object, error: EtcdError | null): void => {
        const outline: AnswerHeader = outlineOf(response);
        const { isAudited, fields } = caller ?? this.#lateCallerOf(call.context);
        if (!isAudited) return;
        const beginning = `"${method}"${fields}${routeField(call.context)}`;
        const overflow: string[] = [];
        const effects = effect === undefined ? "" : effectFields(effect, outline, error, overflow);
        const revision = outline.header?.revision ?? 0;
        this.#writer.add(beginning + subject + effects, startMs, revision, error);
        for (const more of overflow) this.#writer.add(beginning + more, startMs, revision, error);
      };
      handler(request, new ObservedCall(call, onEnd) as never);
    };
  }

  /** Some writes of the HTTP API begin with a read. If that is denied, it is the only call that can be logged. */
  #deniedReads(handler: MethodHandler): MethodHandler {
    return (request: RangeRequest, call: UnaryCall<never>) => {
      const { context } = call;
      const subject = context.httpWrite === undefined ? null : this.#about.range(request);
      if (subject === null) {
        handler(request as never, call as never);
        return;
      }
      const startMs = this.#parts.clock.monotonicMs();
      const onEnd = (_response: object, error: EtcdError | null): void => {
        if (error === null || !DENIALS.includes(error)) return;
        const { isAudited, fields } = this.#lateCallerOf(context);
        const line = `"Range"${fields}${routeField(context)}${subject}${UNCHANGED}`;
        if (isAudited) this.#writer.add(line, startMs, 0, error);
      };
      handler(request as never, new ObservedCall(call, onEnd) as never);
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
    const { access } = this.#parts;
    // A request that has lost its password is still logged in the name of its user.
    const user =
      context.login?.user?.name ??
      access.userName({ ...context, login: undefined, isCleanup: false });
    return this.#callerOf(context) ?? this.#callers.find(user, context);
  }
}

function routeField({ httpWrite }: CallContext): string {
  return httpWrite === undefined ? "" : `,"route":"${httpWrite}"`;
}

/** Returns whether a transaction contains an operation of one of the methods. */
function hasOperation({ success, failure }: TxnRequest, methods: readonly string[]): boolean {
  const isSelected = ({ request_put, request_delete_range, request_txn }: RequestOp): boolean =>
    (request_put !== undefined && methods.includes("Put")) ||
    (request_delete_range !== undefined && methods.includes("DeleteRange")) ||
    (request_txn !== undefined && hasOperation(request_txn, methods));
  return success.some(isSelected) || failure.some(isSelected);
}
