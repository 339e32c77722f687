/** The instances of production or of a restored copy, with their clients. */
import type { Disk } from "../../../src/io/index.ts";
import { SimNetwork } from "../world/sim-network.ts";
import type { Bucket } from "./bucket.ts";
import { Clients } from "./clients.ts";
import { type Deployment, Instance } from "./instance.ts";
import type { Ledger } from "./ledger.ts";
import type { Stage } from "./stage.ts";

export interface FleetParts {
  readonly stage: Stage;
  readonly bucket: Bucket;
  readonly ledger: Ledger;
  readonly deployment: Deployment;
  readonly thinkMs: number;
  /** Whether instances that start without data have no disk at all. */
  readonly isInMemory: boolean;
}

export class Fleet {
  readonly instances: Instance[] = [];
  readonly clients: Clients;
  readonly deployment: Deployment;
  /** Called with each new instance before it runs. */
  onStart: (instance: Instance) => void = () => {};
  readonly #name: string;
  readonly #parts: FleetParts;
  readonly #network: SimNetwork | null;

  constructor(name: string, parts: FleetParts) {
    const { stage, ledger, deployment, thinkMs } = parts;
    this.#name = name;
    this.#parts = parts;
    this.deployment = deployment;
    this.clients = new Clients(stage, ledger, thinkMs, `${name}/`);
    this.#network = deployment.memberNames.length > 1 ? new SimNetwork(stage.world) : null;
  }

  get running(): Instance[] {
    return this.instances.filter(({ isUp }) => isUp);
  }

  get serving(): Instance[] {
    return this.instances.filter(({ isServing, isReplaced }) => isServing && !isReplaced);
  }

  /** Starts an instance with a copy of `disk`, or with an empty disk. */
  start(
    disk: Disk | null,
    memberName = "m1",
    isArchived = true,
    isForced = false,
    predecessor?: Instance,
  ): Instance {
    const { stage, bucket, ledger, deployment } = this.#parts;
    const name = `${this.#name}${this.instances.length + 1}`;
    stage.world.note(`${name} starts as ${memberName} ${disk === null ? "without" : "with"} data`);
    if (this.running.length >= deployment.memberNames.length) ledger.hasOverlapped = true;
    const instance = new Instance(stage, {
      name,
      deployment,
      memberName,
      disk,
      isForced,
      bucket: isArchived ? bucket : null,
      isInMemory: disk === null && this.#parts.isInMemory,
      hasPeer: this.#network !== null && this.running.some(({ member }) => member !== null),
      network: this.#network,
      predecessor,
      createSuccessor: () => this.start(null, memberName, true, false, instance),
    });
    this.instances.push(instance);
    void this.clients.attach(instance);
    this.onStart(instance);
    return instance;
  }

  /** Starts the next instance on the machine of one that has ended. */
  restart(before: Instance): Instance {
    const { isInMemory, memberName } = before.options;
    return this.start(isInMemory ? null : before.disk, memberName);
  }

  /** Returns the latest instance of each member. */
  latest(): Instance[] {
    return this.deployment.memberNames.map(
      (name) => this.instances.findLast(({ options }) => options.memberName === name)!,
    );
  }
}
