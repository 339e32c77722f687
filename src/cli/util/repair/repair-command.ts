/** `repair`: reports damage in the files of a stopped member; with --from-peers, repairs it. */
import { boolFlag, type Command, stringFlag } from "../../args/index.ts";
import { GLOBAL_FLAGS } from "../../ctl/global-flags.ts";
import type { UtilityContext } from "../context.ts";

const LONG = `Reads all files of a stopped member and reports damage. Nothing is changed without --from-peers.

With --from-peers, --endpoints must list the client endpoints of all other members. The repair depends on the damage:

* The database is damaged, the log is intact: the database of a healthy member is fetched, checked (SHA-256 and every
  page) and replaces the damaged one. The member keeps its id and continues from its log.
* The log is damaged: the member no longer knows its votes and the entries that it acknowledged. With its old id it
  could cause the loss of acknowledged writes. Therefore it is removed from the cluster and added again with the same
  peer URLs and a new id. This requires a majority of the members without this one. Start the member with its usual
  command; the leader then sends the data.

Damaged files are kept as *.damaged-TIME. If the command is interrupted, run it again with the same arguments.
In doubtful cases nothing is changed and the reason is printed. A single member has no peers: restore a snapshot.

A page that etcd or cairn before 0.3.0 wrote has no checksum. Other members detect a changed byte in it (alarm
CORRUPT, etcdctl endpoint hashkv); --replace=database then replaces the database although it looks intact.
After the repair, disarm the alarm: etcdctl alarm disarm.

Exit status: 0 if nothing is damaged or everything was repaired, otherwise 1.`;

export const repairCommand: Command<UtilityContext> = {
  name: "repair",
  short: "Finds damage in the files of a stopped member and repairs it with data of other members",
  long: LONG,
  flags: [
    stringFlag("data-dir", "the member's data directory"),
    stringFlag("wal-dir", "the member's --wal-dir, if it has one"),
    boolFlag("from-peers", "repair the damage with data of other members"),
    stringFlag("name", "the member's name, if its files do not contain its id"),
    stringFlag("replace", "replace the database or the member even if no damage is found"),
    ...GLOBAL_FLAGS.filter(({ name }) => name !== "write-out"),
  ],
  // The client for other members is loaded only here, because no other command needs it.
  run: async (context, flags) => (await import("./run-repair.ts")).runRepair(context, flags),
};
