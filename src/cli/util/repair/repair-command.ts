/** `repair`: reports damage in the files of a stopped member; with --from-peers, repairs it. */
import { boolFlag, type Command, stringFlag } from "../../args/index.ts";
import { GLOBAL_FLAGS } from "../../ctl/global-flags.ts";
import type { UtilityContext } from "../context.ts";

const LONG = `Reads all files of a stopped member and reports any corruption. Repairs are made only with --from-peers.

With --from-peers, --endpoints must list the client endpoints of all other members. There are two kinds of repair:

* If the database is corrupt but the write-ahead log is intact, the command fetches the database of a healthy member,
  verifies it (SHA-256 and every page), and replaces the corrupt database with it. The member keeps its ID and
  continues from its log.
* If the log is corrupt, the member no longer knows how it voted or which entries it acknowledged, so rejoining with
  its old ID could lose acknowledged writes. The command therefore removes the member from the cluster and adds it
  again with the same peer URLs and a new ID. This requires the other members to form a quorum. Afterwards, start the
  member with its usual command, and the leader sends it the data.

Corrupt files are kept as *.damaged-TIME. If the command is interrupted, run it again with the same arguments.
If a repair might be unsafe, the command changes nothing and prints the reason. A single-member cluster has no peers
to repair from, so restore a snapshot instead.

Pages written by etcd, or by early cairn releases, have no checksum. Corruption in such a page shows only when members
are compared (the CORRUPT alarm, or etcdctl endpoint hashkv). In that case, use --replace=database to replace the
database even though it looks intact, and then run: etcdctl alarm disarm.

Exit status: 0 if nothing is corrupt or everything was repaired, otherwise 1.`;

export const repairCommand: Command<UtilityContext> = {
  name: "repair",
  short: "Checks the files of a stopped member for corruption, and repairs them from its peers",
  long: LONG,
  flags: [
    stringFlag("data-dir", "the member's data directory"),
    stringFlag("wal-dir", "the member's --wal-dir, if it has one"),
    boolFlag("from-peers", "repair corrupt files with data from the other members"),
    stringFlag("name", "the member's name; needed only if its ID cannot be read from its files"),
    stringFlag(
      "replace",
      'replace the "database" or the whole "member" even if no corruption is found',
    ),
    ...GLOBAL_FLAGS.filter(({ name }) => name !== "write-out"),
  ],
  // The client for other members is loaded only here, because no other command needs it.
  run: async (context, flags) => (await import("./run-repair.ts")).runRepair(context, flags),
};
