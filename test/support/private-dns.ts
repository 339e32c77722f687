// A name server on loopback, and programs that ask it and nobody else: names of hosts and of services lead where a test
// wants them to. Needs what mounting needs; `privateDnsProblem` says why a test cannot run without.

import { createSocket, type Socket } from "node:dgram";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface ServiceRecord {
  readonly host: string;
  readonly port: number;
}

export interface Zone {
  /** IPv4 or IPv6 addresses by name; "" for a name about which the server says nothing. */
  readonly hosts: Readonly<Record<string, string>>;
  /** By names such as _etcd-client._tcp.example.test. */
  readonly services: Readonly<Record<string, readonly ServiceRecord[]>>;
  /** Names are also looked for in it. */
  readonly searchDomain?: string;
  /** The first server in the list refuses every question. */
  readonly isBehindRefusal?: boolean;
}

const PORT = 53;
const TYPE_A = 1;
const TYPE_AAAA = 28;
const REFUSED = 5;
const TYPE_SRV = 33;
const HEADER_BYTES = 12;
const NAME_ERROR = 3;

export class PrivateDns {
  /** Names that somebody asked for. */
  readonly asked = new Set<string>();
  readonly #directory = mkdtempSync(join(tmpdir(), "cairn-dns-"));
  readonly #sockets: Socket[] = [];

  /** Each process of tests has addresses of its own, since resolvers know only one port. */
  static async start(zone: Zone): Promise<PrivateDns> {
    const dns = new PrivateDns();
    const end = `${(process.pid >> 8) & 0xff}.${process.pid & 0xff || 1}`;
    const addresses = [`127.53.${end}`];
    await dns.#serve(addresses[0]!, (question) => dns.#answer(zone, question));
    if (zone.isBehindRefusal) {
      addresses.unshift(`127.54.${end}`);
      await dns.#serve(addresses[0]!, refusalOf);
    }
    const lines = addresses.map((address) => `nameserver ${address}\n`);
    const search = `search ${zone.searchDomain ?? "."}\n`;
    writeFileSync(join(dns.#directory, "resolv.conf"), lines.join("") + search);
    return dns;
  }

  #serve(address: string, answer: (question: Buffer) => Buffer | null): Promise<void> {
    const socket = createSocket("udp4");
    this.#sockets.push(socket);
    socket.on("message", (question, from) => {
      const bytes = answer(question);
      if (bytes !== null) socket.send(bytes, from.port, from.address);
    });
    return new Promise((resolve, reject) => {
      socket.once("error", reject);
      socket.bind(PORT, address, resolve);
    });
  }

  #answer(zone: Zone, question: Buffer): Buffer | null {
    const { name, end } = nameIn(question);
    this.asked.add(name);
    return zone.hosts[name] === "" ? null : answerOf(zone, question, name, end);
  }

  /** The command with this name server in the place of the system's. */
  command(words: readonly string[]): string[] {
    return [
      "unshare",
      "-m",
      "sh",
      "-c",
      MOUNT,
      "sh",
      join(this.#directory, "resolv.conf"),
      ...words,
    ];
  }

  stop(): void {
    for (const socket of this.#sockets) socket.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

const MOUNT = 'mount --bind "$1" /etc/resolv.conf && shift && exec "$@"';

/** Returns whether a program can be given its own /etc/resolv.conf. */
export function canUsePrivateDns(): boolean {
  const cmd = ["unshare", "-m", "mount", "--bind", "/etc/resolv.conf", "/etc/resolv.conf"];
  return Bun.which("unshare") !== null && Bun.spawnSync({ cmd }).success;
}

function refusalOf(question: Buffer): Buffer {
  const answer = Buffer.from(question);
  answer.writeUInt16BE(0x8180 | REFUSED, 2);
  return answer;
}

function nameIn(question: Buffer): { name: string; end: number } {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  while (question[at]! > 0) {
    labels.push(question.toString("latin1", at + 1, at + 1 + question[at]!));
    at += 1 + question[at]!;
  }
  return { name: labels.join(".").toLowerCase(), end: at };
}

function answerOf(zone: Zone, question: Buffer, name: string, at: number): Buffer {
  const type = question.readUInt16BE(at + 1);
  const records = recordsOf(zone, name, type);
  const isKnown = name in zone.hosts || name in zone.services;
  const header = Buffer.from(question.subarray(0, HEADER_BYTES));
  header.writeUInt16BE(0x8580 | (isKnown ? 0 : NAME_ERROR), 2);
  header.writeUInt16BE(records.length, 6);
  header.writeUInt32BE(0, 8);
  const answers = records.map((data) => {
    // The name is a pointer to the question's; the answer holds for one second.
    const head = Buffer.from([0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, 1, 0, data.length]);
    return Buffer.concat([head, data]);
  });
  return Buffer.concat([header, question.subarray(HEADER_BYTES, at + 5), ...answers]);
}

function recordsOf({ hosts, services }: Zone, name: string, type: number): Buffer[] {
  const address = hosts[name];
  if (address?.includes(":")) return type === TYPE_AAAA ? [ipv6Bytes(address)] : [];
  if (type === TYPE_A && address !== undefined)
    return [Buffer.from(address.split(".").map(Number))];
  if (type !== TYPE_SRV) return [];
  return (services[name] ?? []).map(({ host, port }) => {
    const labels = host.split(".").map((label) => `${String.fromCharCode(label.length)}${label}`);
    const head = Buffer.from([0, 0, 0, 0, port >> 8, port & 0xff]);
    return Buffer.concat([head, Buffer.from(`${labels.join("")}\0`, "latin1")]);
  });
}

function ipv6Bytes(address: string): Buffer {
  const [head = "", tail = ""] = address.split("::");
  const groups = (text: string) => text.split(":").filter((group) => group !== "");
  const zeros = Array(8 - groups(head).length - groups(tail).length).fill("0");
  const all = [...groups(head), ...zeros, ...groups(tail)];
  return Buffer.from(
    all.flatMap((group) => [Number(`0x${group}`) >> 8, Number(`0x${group}`) & 0xff]),
  );
}
