import { requireIsolation, run } from "./system.ts";

const ETHERNET_MTU = 1500;

/**
 * A network namespace with one link for clients and one for peers. The namespace of this process routes between the
 * hosts. Each method that harms the network returns a function that repairs it.
 */
export class NetworkHost {
  readonly clientAddress: string;
  readonly peerAddress: string;
  /** A command that runs a program on this host. */
  readonly wrapper: readonly string[];
  readonly #name: string;

  constructor(at: number) {
    requireIsolation();
    this.#name = `host${at}`;
    run(`ip netns add ${this.#name}`);
    run(`ip -n ${this.#name} link set lo up`);
    this.clientAddress = this.#addLink("client", `10.1.${at}`);
    this.peerAddress = this.#addLink("peer", `10.2.${at}`);
    run(`ip -n ${this.#name} route add 10.2.0.0/16 via 10.2.${at}.1`);
    this.wrapper = ["nsenter", `--net=/run/netns/${this.#name}`];
  }

  /** Limits the link to the peers in each direction. */
  limitLink(megabitsPerSecond: number): () => void {
    const queue = `root tbf rate ${megabitsPerSecond}mbit burst 32k latency 100ms`;
    run(`tc qdisc add dev ${this.#name}peer ${queue}`);
    run(`tc -n ${this.#name} qdisc add dev peer0 ${queue}`);
    return () => {
      run(`tc qdisc delete dev ${this.#name}peer root`);
      run(`tc -n ${this.#name} qdisc delete dev peer0 root`);
    };
  }

  /** Drops larger packets from and to the peers. */
  limitPackets(bytes: number): () => void {
    // A virtual link does not check the size of packets whose segmentation is offloaded.
    run(`ip -n ${this.#name} link set peer0 gso_max_segs 1`);
    run(`ip link set ${this.#name}peer mtu ${bytes}`);
    return () => void run(`ip link set ${this.#name}peer mtu ${ETHERNET_MTU}`);
  }

  /** Drops all packets from and to peers and clients. */
  unplug(): () => void {
    const devices = ["client", "peer"].map((link) => `${this.#name}${link}`);
    const rules = [`iif ${devices[1]} blackhole`, `to ${this.peerAddress} blackhole`];
    for (const rule of rules) run(`ip rule add ${rule}`);
    // The clients are local, and would get an error from a rule.
    run(`tc qdisc add dev ${devices[0]} root pfifo limit 0`);
    run(`tc -n ${this.#name} qdisc add dev client0 root pfifo limit 0`);
    return () => {
      for (const rule of rules) run(`ip rule delete ${rule}`);
      run(`tc qdisc delete dev ${devices[0]} root`);
      run(`tc -n ${this.#name} qdisc delete dev client0 root`);
    };
  }

  remove(): void {
    for (const link of ["client", "peer"]) run(`ip link delete ${this.#name}${link}`);
    run(`ip netns delete ${this.#name}`);
  }

  #addLink(link: string, network: string): string {
    const name = this.#name;
    run(`ip link add name ${name}${link} type veth peer name ${link}0 netns ${name}`);
    run(`ip address add ${network}.1/24 dev ${name}${link}`);
    run(`ip link set ${name}${link} up`);
    run(`ip -n ${name} address add ${network}.2/24 dev ${link}0`);
    run(`ip -n ${name} link set ${link}0 up`);
    return `${network}.2`;
  }
}
