/** `export`: writes a data directory for etcd, for the way back from cairn. */
import { type Command, stringFlag } from "../../args/index.ts";
import type { UtilityContext } from "../context.ts";
import { runExport } from "./run-export.ts";

const LONG = `Converts the data directory of a stopped member into one for etcd 3.5 or later. The member keeps its IDs,
revisions, leases, users and all acknowledged writes. The original directory is not changed.

To convert a cluster, stop the clients that write, stop all members, and run this command for each of them.
Start them with etcd only after every export has succeeded.`;

export const exportCommand: Command<UtilityContext> = {
  name: "export",
  usage: "<output dir> --data-dir {data dir}",
  short: "Converts the data directory of a stopped member to etcd's format",
  long: LONG,
  flags: [
    { ...stringFlag("data-dir", "the stopped member's data directory"), required: true },
    stringFlag("wal-dir", "the member's --wal-dir, if it has one"),
  ],
  run: runExport,
};
