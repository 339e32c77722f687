/** Somebody who switches authentication on, and changes users, roles and permissions while the cluster works. */
import { type EtcdError, PermissionType, type Services } from "../../../src/api/index.ts";
import { latin1Bytes } from "../../../src/base/bytes.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { ROOT } from "../../../src/state/auth/index.ts";
import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimWorld } from "../world/sim-world.ts";
import { ClientCall } from "./client-call.ts";
import { passwordOf } from "./sim-user.ts";

export const USER_NAMES = ["ann", "bob", "cid"] as const;
const ROLE_NAMES = ["reader", "writer"] as const;
const RANGES = [
  ["k", "l"],
  ["k", "l"],
  ["k00", "k03"],
  ["k02", "\0"],
  ["k01", ""],
] as const;
const TYPES = [PermissionType.READWRITE, PermissionType.READWRITE, PermissionType.READ] as const;
/** Changes come several at a time, so that a member may miss some and then hear of no further one for a while. */
const BURST_SHARE = 0.8;
const BURST_MS_MAX = 150;
const QUIET_MS_MAX = 5000;

type Auth = Services["auth"];
type Change = (auth: Auth, call: never) => void;

export class AuthOperator {
  readonly #world: SimWorld;
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  #isStopped = false;
  #passwordChanges = 0;

  constructor(world: SimWorld, cluster: SimCluster) {
    this.#world = world;
    this.#cluster = cluster;
    this.#random = world.random("auth operator");
  }

  start(): void {
    const delayMsMax = this.#random.chance(BURST_SHARE) ? BURST_MS_MAX : QUIET_MS_MAX;
    this.#world.after(this.#random.next() * delayMsMax, () => {
      if (this.#isStopped) return;
      this.#changeSomething();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #changeSomething(): void {
    const member = this.#pick(this.#cluster.serving());
    if (member?.member == null) return;
    const isOn = member.member.state.auth.isEnabled();
    const changes = isOn ? [this.#next()] : switchingOn();
    member.process.input(1, () => {
      for (const [what, change] of changes) {
        const call = new ClientCall((_response: object | null, error: EtcdError | null) => {
          this.#world.note(`auth ${what} at ${member.name}: ${error?.message ?? "ok"}`);
        });
        if (member.services !== null) change(member.services.auth, call as never);
      }
    });
  }

  /** Mostly gives more than it takes, so that users can do something. */
  #next(): [string, Change] {
    const name = this.#pick(USER_NAMES)!;
    const role = this.#pick(ROLE_NAMES)!;
    const [key, range_end] = this.#pick(RANGES)!.map(latin1Bytes) as [Uint8Array, Uint8Array];
    const perm = { permType: this.#pick(TYPES)!, key, range_end };
    const at = this.#random.below(100);
    if (at < 20) return [`add ${name}`, addUser(name)];
    if (at < 25) return [`delete ${name}`, (auth, call) => auth.userDelete({ name }, call)];
    if (at < 45) return grantRole(name, role);
    if (at < 50) {
      const password = passwordOf(name, ++this.#passwordChanges % 2);
      const request = { name, password, hashedPassword: "" };
      return [`set ${password}`, (auth, call) => auth.userChangePassword(request, call)];
    }
    if (at < 60) {
      return [
        `take ${role} from ${name}`,
        (auth, call) => auth.userRevokeRole({ name, role }, call),
      ];
    }
    if (at < 67) return [`add ${role}`, (auth, call) => auth.roleAdd({ name: role }, call)];
    if (at < 69) return [`delete ${role}`, (auth, call) => auth.roleDelete({ role }, call)];
    if (at < 86) {
      const grant: Change = (auth, call) => auth.roleGrantPermission({ name: role, perm }, call);
      return [`allow ${role}`, grant];
    }
    if (at < 98) {
      const revoke: Change = (auth, call) =>
        auth.roleRevokePermission({ role, key, range_end }, call);
      return [`forbid ${role}`, revoke];
    }
    return ["disable", (auth, call) => auth.authDisable({}, call)];
  }

  #pick<Item>(items: readonly Item[]): Item | undefined {
    return items[this.#random.below(items.length)];
  }
}

/** What is there already is refused, and changes nothing. */
function switchingOn(): [string, Change][] {
  const perm = {
    permType: PermissionType.READWRITE,
    key: latin1Bytes("k"),
    range_end: latin1Bytes("l"),
  };
  return [
    ...[ROOT, ...USER_NAMES].map((name): [string, Change] => [`add ${name}`, addUser(name)]),
    ...ROLE_NAMES.map((name): [string, Change] => [
      `add ${name}`,
      (auth, call) => auth.roleAdd({ name }, call),
    ]),
    ["allow writer", (auth, call) => auth.roleGrantPermission({ name: "writer", perm }, call)],
    grantRole(ROOT, ROOT),
    ...USER_NAMES.map((name) => grantRole(name, "writer")),
    ["enable", (auth, call) => auth.authEnable({}, call)],
  ];
}

function addUser(name: string): Change {
  const request = { name, password: passwordOf(name, 0), hashedPassword: "", options: undefined };
  return (auth, call) => auth.userAdd(request, call);
}

function grantRole(user: string, role: string): [string, Change] {
  return [`give ${role} to ${user}`, (auth, call) => auth.userGrantRole({ user, role }, call)];
}
