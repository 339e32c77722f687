/**
 * Finds the addresses of host names for connections. If the name server is silent, a lookup by the
 * system blocks a thread for 10 s and longer, and the log's sync needs one of these threads. So
 * callers of the same name share a lookup, and only a few run at once.
 *
 * While the name server is silent, callers get the last known addresses, so that members can
 * reconnect.
 */
import { ADDRCONFIG, type LookupAddress, lookup } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { Turns } from "../../base/turns.ts";
import { isNoName } from "./network-error.ts";

/** Host name, and the wanted kind of addresses. */
export interface HostQuestion {
  readonly host: string;
  /** 4, 6, or 0 for both. */
  readonly family: number;
  /** Flags of getaddrinfo. */
  readonly hints: number;
}

type Answer = readonly LookupAddress[] | NodeJS.ErrnoException;
type Done = (answer: Answer) => void;
export type SystemLookup = (question: HostQuestion, done: Done) => void;

interface Known {
  readonly addresses: readonly LookupAddress[];
  readonly atMs: number;
}

/** Time for which other callers get the same answer. */
const FRESH_MS = 1000;
/** Time for which a caller waits for a new answer if there is an old one. */
const PATIENCE_MS = 1500;
const NAMES_MAX = 1000;
const systemLookup: SystemLookup = ({ host, family, hints }, done) => {
  lookup(host, { family, hints, all: true }, (error, addresses) => done(error ?? addresses));
};

export class HostLookups {
  readonly #system: SystemLookup;
  readonly #patienceMs: number;
  readonly #monotonicMs: () => number;
  #turns = new Turns(Number.POSITIVE_INFINITY);
  /** Answers by question, the oldest first. */
  readonly #known = new Map<string, Known>();
  readonly #askers = new Map<string, Done[]>();

  constructor(
    system: SystemLookup = systemLookup,
    patienceMs = PATIENCE_MS,
    monotonicMs = () => performance.now(),
  ) {
    this.#system = system;
    this.#patienceMs = patienceMs;
    this.#monotonicMs = monotonicMs;
  }

  /** Limits the number of lookups that run at once. */
  limit(atOnceMax: number): void {
    this.#turns = new Turns(atOnceMax);
  }

  /** Returns all current addresses of a name. */
  addressesOf(host: string): Promise<string[]> {
    return new Promise((resolve, reject) => {
      this.#ask({ host, family: 0, hints: 0 }, (answer) => {
        if (answer instanceof Error) reject(answer);
        else resolve(answer.map(({ address }) => address));
      });
    });
  }

  /** Returns one address of a name. As in Go, it is an IPv6 address only if there is no other. */
  async addressOf(host: string): Promise<string> {
    const addresses = await this.addressesOf(host);
    return addresses.find((address) => !address.includes(":")) ?? addresses[0]!;
  }

  /** Option `lookup` for sockets. */
  readonly forDial: LookupFunction = (host, options, done) => {
    const family = { IPv4: 4, IPv6: 6 }[String(options.family)] ?? Number(options.family ?? 0);
    const question = { host, family, hints: options.hints ?? 0 };
    this.#askForDial(question, (answer) => {
      if (answer instanceof Error) done(answer, "");
      else if (options.all === true) done(null, [...answer]);
      else done(null, answer[0]!.address, answer[0]!.family);
    });
  };

  #askForDial(question: HostQuestion, done: Done): void {
    const known = this.#known.get(keyOf(question));
    if (known === undefined) {
      this.#ask(question, done);
      return;
    }
    if (this.#monotonicMs() - known.atMs < FRESH_MS) {
      queueMicrotask(() => done(known.addresses));
      return;
    }
    let isOpen = true;
    const settle: Done = (answer) => {
      if (!isOpen) return;
      isOpen = false;
      clearTimeout(timer);
      done(answer);
    };
    const timer = setTimeout(() => settle(known.addresses), this.#patienceMs);
    this.#ask(question, (answer) => settle(mayPass(answer) ? known.addresses : answer));
  }

  #ask(question: HostQuestion, done: Done): void {
    const key = keyOf(question);
    const others = this.#askers.get(key);
    if (others !== undefined) {
      others.push(done);
      return;
    }
    if (this.#turns.waiting >= NAMES_MAX) {
      const error = new Error(`lookup ${question.host}: too many concurrent lookups`);
      queueMicrotask(() => done(Object.assign(error, { code: "EAI_AGAIN" })));
      return;
    }
    const askers = [done];
    this.#askers.set(key, askers);
    this.#turns.take((end) => {
      this.#system(question, (answer) => {
        end();
        this.#askers.delete(key);
        this.#note(key, answer);
        for (const tell of askers) tell(answer);
      });
    });
  }

  #note(key: string, answer: Answer): void {
    if (mayPass(answer)) return;
    this.#known.delete(key);
    if (answer instanceof Error) return;
    this.#known.set(key, { addresses: answer, atMs: this.#monotonicMs() });
    if (this.#known.size > NAMES_MAX) this.#known.delete(this.#known.keys().next().value!);
  }
}

function keyOf({ host, family, hints }: HostQuestion): string {
  return `${family} ${hints} ${host}`;
}

function mayPass(answer: Answer): boolean {
  return answer instanceof Error && !isNoName(answer);
}

/** Lookups of this process, which share its threads. */
export const hostLookups = new HostLookups();

/** May call `done` synchronously. A host that cannot be resolved has no addresses. */
export type Resolve = (host: string, done: (addresses: readonly string[]) => void) => void;

/** Uses the options of a dial, and so shares its lookup and its last known addresses. */
export const resolveHost: Resolve = (host, done) => {
  if (host === "") return done([]);
  if (isIP(host) !== 0) return done([host]);
  hostLookups.forDial(host, { all: true, hints: ADDRCONFIG }, (_error, found) =>
    done(Array.isArray(found) ? found.map(({ address }) => address) : []),
  );
};
