/** A member with users and roles, and calls in their names. */
import { expect } from "bun:test";
import {
  type AuthService,
  type CallContext,
  decodeTxnRequest,
  encodeTxnRequest,
  PermissionType,
  ProtoWriter,
  type TxnRequestInit,
  type UnaryCall,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import type { TokenSigner } from "../../io/index.ts";
import type { MemberOptions } from "../wiring/member-options.ts";
import { MemberWorld } from "./member-world.ts";
import { TEST_AUTH } from "./stand-ins.ts";
import { newTestCall } from "./test-call.ts";

const SIGNER: TokenSigner = {
  method: "HS256",
  sign: (data, done) => done(data.slice(-8)),
  verify: (data, signature) => Buffer.from(data.slice(-8)).equals(signature),
};

/** Options of a member that issues JWTs. */
export const SIGNED_TOKENS = {
  auth: { ...TEST_AUTH, tokens: { kind: "signed", ttlMs: 300_000, signer: SIGNER } },
} as const;

/** A member with authentication on, the user root, and a user who may read and write below `a/`. */
export class AuthWorld extends MemberWorld {
  /** Makes a call and lets the member answer it. */
  call<Response>(
    make: (call: UnaryCall<Response>) => void,
    context: Partial<CallContext> = {},
  ): { response: Response | null; error: unknown } {
    const call = newTestCall<Response>(context);
    make(call);
    this.run();
    expect(call.answered).toBe(true);
    return call;
  }

  get auth(): AuthService {
    return this.member.services.auth;
  }

  addUser(name: string, password: string, role: string, token: string | null = null): void {
    const { auth } = this;
    const user = { name, password, options: undefined, hashedPassword: "" };
    const grant = { user: name, role };
    expect(this.call((call) => auth.userAdd(user, call), { token }).error).toBeNull();
    expect(this.call((call) => auth.userGrantRole(grant, call), { token }).error).toBeNull();
  }

  login(name: string, password: string): string {
    const { auth } = this.member.services;
    const answer = this.call<{ token?: string }>((call) =>
      auth.authenticate({ name, password }, call),
    );
    expect(answer.error).toBeNull();
    return answer.response!.token!;
  }

  txn(request: TxnRequestInit, token: string) {
    const writer = new ProtoWriter();
    encodeTxnRequest(writer, request);
    const decoded = decodeTxnRequest(writer.finish());
    return this.call((call) => this.member.services.kv.txn(decoded, call), { token });
  }
}

export function secured(extra: Partial<MemberOptions> = {}): AuthWorld {
  const world = new AuthWorld(extra).start() as AuthWorld;
  const { auth } = world.member.services;
  world.call((call) => auth.roleAdd({ name: "writer" }, call));
  const perm = { permType: PermissionType.READWRITE, key: utf8("a/"), range_end: utf8("a0") };
  world.call((call) => auth.roleGrantPermission({ name: "writer", perm }, call));
  world.addUser("root", "secret", "root");
  world.addUser("ann", "word", "writer");
  expect(world.call((call) => auth.authEnable({}, call)).error).toBeNull();
  return world;
}
