/**
 * Knows what users may do at every index of the log, as the stored users and roles say it, and judges by that what
 * members tell and write. It never asks the members' own decision, which may be wrong.
 */
import { type Permission, PermissionType } from "../../../src/api/index.ts";
import { latin1Text, utf8Text } from "../../../src/base/bytes.ts";
import type { Member } from "../../../src/server/index.ts";
import { testHash } from "../../../src/server/testing/stand-ins.ts";
import { MEMBER_ITSELF, ROOT } from "../../../src/state/auth/index.ts";
import { decodeStoredRole } from "../../../src/state/auth/role.ts";
import { decodeStoredUser } from "../../../src/state/auth/user.ts";
import { decodeCommand } from "../../../src/state/machine/command-codec.ts";
import type { Recorder } from "./recorder.ts";

interface Rules {
  /** The entry that made them so. */
  readonly index: number;
  /** Moves with most changes of users and roles. */
  readonly revision: number;
  /** Null while authentication is off, and everybody may do everything. */
  readonly users: ReadonlyMap<string, UserRules> | null;
}

interface UserRules {
  readonly permissions: readonly Permission[];
  readonly passwordHash: string;
}

export type Access = "read" | "write";

const EVERYTHING: Permission = {
  permType: PermissionType.READWRITE,
  key: new Uint8Array(1),
  range_end: new Uint8Array(1),
};

export class AuthOracle {
  readonly #recorder: Recorder;
  readonly #rules: Rules[] = [{ index: 0, revision: 1, users: null }];
  /** The last entry that any member applied. */
  newestIndex = 0;
  /** How many keys users saw and wrote while authentication was on, root aside. */
  readonly judged = { read: 0, write: 0 };
  /** How many logins were given a token, and how many had a password that was not right. */
  readonly judgedLogins = { accepted: 0, refused: 0 };

  constructor(recorder: Recorder) {
    this.#recorder = recorder;
  }

  /** A member applied an entry, which changed these keys. */
  applied(
    name: string,
    member: Member,
    entry: { index: number; kind: number; data: Uint8Array },
    changed: readonly Uint8Array[],
  ): void {
    const { index } = entry;
    if (changed.length > 0) {
      const { userName, authRevision } = decodeCommand(entry.data)!;
      // A member itself needs no permission.
      const keys = authRevision === MEMBER_ITSELF.authRevision ? [] : changed.map(latin1Text);
      this.judge(name, userName, "write", keys, index, index);
    }
    if (index <= this.newestIndex) return;
    this.newestIndex = index;
    const { auth } = member.state;
    const last = this.#rules.at(-1)!;
    if (auth.revision() === last.revision && auth.isEnabled() === (last.users !== null)) return;
    const users = auth.isEnabled() ? storedUsers(member) : null;
    this.#rules.push({ index, revision: auth.revision(), users });
  }

  /** The user must have had access to each key at one of these indexes at least. */
  judge(
    member: string,
    user: string,
    access: Access,
    keys: readonly string[],
    fromIndex: number,
    toIndex: number,
  ): void {
    for (const key of keys) {
      if (this.#allows(user, access, key, fromIndex, toIndex)) continue;
      const who = user === "" ? "nobody" : user;
      const message = `${member} lets ${who} ${access} ${key} at index ${fromIndex} to ${toIndex}`;
      this.#recorder.report({ rule: "permission", message });
    }
  }

  /**
   * A password is right from the entry that sets it to the entry that sets another one: what a member says of it must
   * be so at one of these indexes at least.
   */
  judgeLogin(
    member: string,
    user: string,
    password: string,
    isAccepted: boolean,
    fromIndex: number,
    toIndex: number,
  ): void {
    this.judgedLogins[isAccepted ? "accepted" : "refused"]++;
    for (const { users } of this.#rulesOf(fromIndex, toIndex)) {
      if (users === null) continue;
      if ((users.get(user)?.passwordHash === testHash(password)) === isAccepted) return;
    }
    const verdict = isAccepted ? "accepts" : "refuses";
    const message = `${member} ${verdict} "${password}" at index ${fromIndex} to ${toIndex}`;
    this.#recorder.report({ rule: "password", message });
  }

  /** Returns whether the user may read and write every key of the clients at all of these indexes. */
  hasFullAccess(user: string, fromIndex: number, toIndex: number): boolean {
    const isFull = ({ permType, key, range_end }: Permission): boolean =>
      permType === PermissionType.READWRITE &&
      latin1Text(key) === "k" &&
      latin1Text(range_end) === "l";
    return [...this.#rulesOf(fromIndex, toIndex)].every(
      ({ users }) => users === null || users.get(user)?.permissions.some(isFull) === true,
    );
  }

  #allows(user: string, access: Access, key: string, fromIndex: number, toIndex: number): boolean {
    for (const { users } of this.#rulesOf(fromIndex, toIndex)) {
      if (users === null) return true;
      if (users.get(user)?.permissions.some((each) => covers(each, access, key)) === true) {
        if (user !== ROOT) this.judged[access]++;
        return true;
      }
    }
    return false;
  }

  /** The rules that held at any of these indexes, the newest first. */
  *#rulesOf(fromIndex: number, toIndex: number): Generator<Rules> {
    for (let i = this.#rules.length - 1; i >= 0; i--) {
      const rules = this.#rules[i]!;
      if (rules.index <= toIndex) yield rules;
      if (rules.index <= fromIndex) return;
    }
  }
}

function storedUsers({ state }: Member): Map<string, UserRules> {
  const { database } = state.storage;
  const roles = new Map<string, readonly Permission[]>();
  database.forEach("authRoles", (key, value) => {
    const name = utf8Text(key);
    roles.set(name, decodeStoredRole(name, value.slice()).permissions);
  });
  roles.set(ROOT, [EVERYTHING]);
  const users = new Map<string, UserRules>();
  database.forEach("authUsers", (key, value) => {
    const user = decodeStoredUser(utf8Text(key), value);
    users.set(user.name, {
      permissions: user.roles.flatMap((role) => roles.get(role) ?? []),
      passwordHash: utf8Text(user.passwordHash),
    });
  });
  return users;
}

function covers({ permType, key, range_end }: Permission, access: Access, wanted: string): boolean {
  if (permType === (access === "read" ? PermissionType.WRITE : PermissionType.READ)) return false;
  const [from, to] = [latin1Text(key), latin1Text(range_end)];
  if (to === "") return wanted === from;
  return wanted >= from && (to === "\0" || wanted < to);
}
