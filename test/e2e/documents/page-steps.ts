/** The types and constants that the tables of steps share. */
import { PHASE_TEXTS } from "../../../src/cli/ctl/restore/restore-text.ts";
import type { Typing } from "./user-terminal.ts";

/** Where the blocks run that need machines: `bun test/soak/engines/…`. */
export const ENGINES = { systemd: "systemd", kubernetes: "kubernetes", chart: "chart" } as const;

/** The progress lines of a slow restore, and its final revisions, which depend on the archive's timing. */
export const RESTORE_VARIES = [
  new RegExp(`^(${Object.values(PHASE_TEXTS).join("|")}).*$`, "gm"),
  /(?<=(now at revision|--at) 10{7})\d\d/g,
  /(?<=--endpoints )\S+|(?<=AWS_ENDPOINT_URL=)\S*/g,
];

/** Stops the program that the reader has left running, as Ctrl-C would. */
export const STOP_JOB = "kill %%; wait";

export interface Step extends Typing {
  /** What the reader has done by then. */
  readonly before?: string;
  /** The engine that runs the block, or why nobody does. */
  readonly elsewhere?: string;
  /** Whether the block runs in a terminal of its own, because the rest of the page could not continue after it. */
  readonly isApart?: boolean;
  /** Words of the page that stand for something of the reader's. */
  readonly with?: Readonly<Record<string, string>>;
  /** What the reader must see. */
  readonly says?: RegExp;
  /** Parts of the shown output that depend on the machine, beside times, IDs and measurements. */
  readonly varies?: readonly RegExp[];
  /** Commands that fail unless the block has done what the page promises. */
  readonly check?: string;
}

export interface Page {
  /** The page that the reader has just finished. This one continues in the same directory and terminal. */
  readonly follows?: string;
  /** What the page takes for granted. */
  readonly before?: string;
  /** Whether it begins with a real etcd. */
  readonly needsReference?: boolean;
  /** Steps by the first line of their block. */
  readonly steps?: Readonly<Record<string, Step>>;
}

export type Pages = Readonly<Record<string, Page>>;
