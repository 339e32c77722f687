// Which of some processes opened a loopback connection, found by its source port in /proc or with lsof. This is how
// the proxy between members learns who is calling without reading what is said.

import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { PROC } from "../requirements.ts";

const loopbackHex = "0100007F";
const establishedHex = "01";

/** The process among `pids` that holds the connection from `port` to `toPort`; null when none does (any more). */
export function ownerOf(port: number, toPort: number, pids: Iterable<number>): number | null {
  if (process.platform !== "linux") return ownerByLsof(port, toPort, [...pids]);
  // The kernel can omit a row if the table changes while it is read.
  const inode = inodeOf(port, toPort) ?? inodeOf(port, toPort);
  if (inode === null) return null;
  const wanted = `socket:[${inode}]`;
  for (const pid of pids) if (holds(pid, wanted)) return pid;
  return null;
}

/** lsof prints a line `pPID` for each process, followed by a line `nFROM->TO` for each of its connections. */
function ownerByLsof(port: number, toPort: number, pids: number[]): number | null {
  const args = ["-nP", "-a", "-p", pids.join(), `-iTCP:${port}`, "-Fpn"];
  const { stdout } = spawnSync("lsof", args, { encoding: "utf8" });
  const connection = `\nn127.0.0.1:${port}->127.0.0.1:${toPort}\n`;
  const owner = (stdout ?? "").split(/^p/m).find((lines) => lines.includes(connection));
  return owner === undefined ? null : Number.parseInt(owner, 10);
}

/** Reads one line of the table: it can have thousands, and a proxy asks for every connection. */
function inodeOf(port: number, toPort: number): string | null {
  // Connections to different destinations can share a source port.
  const [from, to] = [port, toPort].map(
    (each) => `${loopbackHex}:${each.toString(16).toUpperCase().padStart(4, "0")}`,
  );
  const row = new RegExp(`: ${from} ${to} ${establishedHex} .*`);
  const found = row.exec(readFileSync(`${PROC}/net/tcp`, "utf8"));
  return found?.[0].trim().split(/\s+/)[9] ?? null;
}

function holds(pid: number, wanted: string): boolean {
  const directory = `${PROC}/${pid}/fd`;
  let names: string[];
  try {
    names = readdirSync(directory);
  } catch {
    return false;
  }
  return names.some((name) => {
    try {
      return readlinkSync(`${directory}/${name}`) === wanted;
    } catch {
      return false;
    }
  });
}
