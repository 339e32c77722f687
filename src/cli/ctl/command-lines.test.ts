// Each check of a command line has a row on either side of it: a line that is rejected before any request is sent,
// and the request of the nearest valid line.
import { expect, test } from "bun:test";
import { runScripted } from "./testing/run-scripted.ts";

const MISSING = `${import.meta.dir}/missing`;
const PEER = "http://127.0.0.1:1";

/** The message, and the lines that it rejects. */
const REJECTED = {
  "needs one argument as key": ["get", "del", "del a b c --range"],
  "cannot be set at the same time": [
    "get a --prefix --from-key",
    "del a --prefix --from-key",
    "make-mirror MEMBER --no-dest-prefix --dest-prefix=b",
  ],
  "only accept one argument when": [
    "get a b --prefix",
    "get a b --from-key",
    "del a b --range --prefix",
    "del a b --range --from-key",
  ],
  "add --range": ["del a b"],
  "the prefix is empty": [
    "del '' --prefix",
    "role grant-permission r read '' --prefix",
    "undelete '' --prefix --at=2 --exact",
    "undelete '' --prefix --at=2 --overwrite",
  ],
  "requires --tree": ["get a --depth=1", "get a --separator=:"],
  "--at and --rev cannot": ["get a --at=2 --rev=2"],
  "requires --at with an earlier": ["get a --timeline=t", "get a --timeline=t --at=0"],
  "--at ": ["get a --at=soon", "export a --at=soon", "restore --at=soon", "restore --at=0"],
  "unknown consistency": ["get a --consistency=x", "member list --consistency=x"],
  "Rev(=3) > ": [
    "get a --min-mod-rev=3 --max-mod-rev=2",
    "get a --min-create-rev=3 --max-create-rev=2",
  ],
  "bad sort": ["get a --order=up", "get a --sort-by=size"],
  "at most one prefix": ["get --tree a b"],
  "and --tree cannot": ["get --tree --keys-only"],
  "--tree is only for": ["get --tree -w json"],
  "must be positive": ["get --tree --depth=0", "get --tree --limit=-1", "put a b --ttl=0s"],
  "--separator must be": [
    "get --tree --separator=",
    "get --tree --separator=123456789",
    "get --tree --separator=é:",
  ],
  "put command needs": ["put", "put --ignore-value", "put a", "put a b --ignore-value"],
  "--ttl cannot be combined": ["put a b --ttl=1m --lease=1", "put a b --ttl=1m --ignore-lease"],
  "bad lease ID": ["put a b --lease=x", "lease revoke x"],
  "compaction command needs": ["compaction", "compaction 1 2"],
  "invalid syntax": ["compaction x", "move-leader x", "member remove x"],
  "bad TTL": ["lease grant x"],
  "command needs": ["grant", "revoke", "timetolive", "keep-alive"]
    .flatMap((verb) => [`lease ${verb}`, `lease ${verb} 1 2`])
    .concat("move-leader", "move-leader 1 2"),
  "requires user name": [
    "user add",
    "user delete a b",
    "user grant-role a",
    "user grant-role a b c",
    "user revoke-role a",
    "user revoke-role a b c",
  ],
  "empty user name": ["user add :secret"],
  "empty password": ["user add a", "user passwd a"],
  "requires role name": [
    "role add",
    "role delete a b",
    "role grant-permission r read",
    "role revoke-permission r",
  ],
  "invalid permission type": ["role grant-permission r all a"],
  "mutually exclusive": ["role grant-permission r read a --prefix --from-key"],
  "unexpected endkey": [
    "role grant-permission r read a b --prefix",
    "role revoke-permission r a b --from-key",
  ],
  "member ID is not provided": ["member remove", "member promote 1 2", "member replace"],
  "member name not provided": [`member add --peer-urls=${PEER}`],
  "too many arguments": [`member add m ${PEER}`, "downgrade enable 3.5 3.6"],
  "peer urls not provided": ["member add m", "member update 1"],
  "URL ": ["ftp://a:1", "a:1", "http://a", "http://a:1/path"].flatMap((url) => [
    `member add m --peer-urls=${PEER},${url}`,
    `member update 1 --peer-urls=${url}`,
  ]),
  "not provided": ["downgrade enable", "downgrade enable ''"],
  "requires a prefix": [
    "quota set --rate=1",
    "quota set a",
    "quota set a 1M 2M",
    "quota remove",
    "quota remove a b",
  ],
  "invalid size": ["quota set a 0", "quota set a much"],
  "invalid rate": ["quota set a --rate=0", "quota set a --rate=1/m"],
  "requires a name": ["config set a", "config unset", "config unset a b"],
  "the value is empty": ["config set a ''"],
  "takes one": ["elect", "elect a b c", "make-mirror", "make-mirror MEMBER b"],
  "name is empty": ["elect '' b", "lock ''"],
  "lock takes a lock name": ["lock"],
  "proposal given": ["elect a b -l"],
  "no proposal": ["elect a"],
  "unknown load": ["check perf --load=x", "check datascale --load=x"],
  "bad number of arguments": ["watch"],
  "snapshot save expects": ["snapshot save", "snapshot save a b"],
  "--data-dir must be": ["migrate status"],
  "no `cairn follow` process": [`migrate cutover --data-dir=${MISSING}`],
  "is not a directory": [`doctor --data-dir=${MISSING}`],
  "empty string is passed": ["get a --cert=", "get a --key=", "get a --cacert="],
  "no such file": [`get a --cacert=${MISSING}`],
  "requires a source and a destination": ["copy a", "move a b c"],
  "the destination is empty": ["move a '' --prefix", "copy a '' --prefix --overwrite"],
  "an empty key requires --prefix": ["copy '' b", "export ''"],
  "--overwrite and --skip-existing": [
    "copy a b --overwrite --skip-existing",
    "import - --overwrite --skip-existing",
  ],
  "must not be negative": ["copy a b --rev=-1", "search a --limit=-1"],
  "import requires one file": ["import", "import a b"],
  "export requires a key": ["export", "export a - c"],
  "export has a fixed format": ["export a -w json", "export a --hex"],
  "search requires": ["search", "search ''", "search a b c"],
  "--write-out must be simple or json": ["copy a b -w table", "search a -w table"],
  "diff requires --from": ["diff a"],
  "requires exactly one key": [
    "diff --from=1",
    "diff a b --from=1",
    "history",
    "history ''",
    "history a b",
    "undelete --at=1",
  ],
  "supports only the output formats": [
    "diff a --from=1 -w table",
    "history a -w table",
    "undelete a --at=1 -w table",
    "restore --at=1 -w table",
  ],
  "does not read an archive": ["history a --prefix --timeline=t"],
  "requires --at or --revert": ["undelete a"],
  "--revert requires a revision": ["1", "x2", "2x", ""].map((to) => `undelete a --revert=${to}`),
  "--revert keeps later changes": ["undelete a --revert=2 --exact"],
  "takes no positional arguments": ["restore a --at=1"],
  "must not be empty": [
    "restore --at= --from=a",
    "restore --snapshot= --at=1",
    "restore --from= --at=1",
  ],
  "requires --at, --snapshot or --from": ["restore"],
  "--snapshot and --": ["restore --snapshot=a --at=1", "restore --snapshot=a --from=b"],
  "requires --from": ["restore --at=1 --timeline=t", "restore --snapshot=a --archive-key-file=k"],
  "unknown output version": ["get a --output-version=2"],
};

test.each(Object.entries(REJECTED))("lines are rejected with %j", async (message, lines) => {
  for (const line of lines) {
    const { code, stderr, calls } = await runScripted(line);
    expect({ line, stderr, calls }).toEqual({
      line,
      stderr: expect.stringContaining(message),
      calls: [],
    });
    expect(code).not.toBe(0);
  }
});

test.each([
  ...["auth enable", "auth disable", "auth status", "txn", "user list", "role list"],
  ...["quota list", "config list", "doctor", `migrate leave --data-dir=${MISSING}`],
])("%s takes no argument under any name", async (line) => {
  for (const name of ["cairn", "etcdctl"]) {
    const { code, stderr, calls } = await runScripted(`${line} x`, {}, { name });
    expect([code, stderr, calls]).toEqual([128, expect.stringContaining("argument"), []]);
  }
});

const ALL = { key: "\0", range_end: "\0" };

test.each([
  ["get a b", "Range", { key: "a", range_end: "b", serializable: false }],
  ["get a --prefix --rev=2", "Range", { key: "a", range_end: "b", revision: 2 }],
  ["get a --from-key --consistency=s", "Range", { range_end: "\0", serializable: true }],
  ["get a --min-mod-rev=2 --max-mod-rev=2", "Range", { max_mod_revision: 2 }],
  ["get a --min-create-rev=2", "Range", { min_create_revision: 2, max_create_revision: 0 }],
  ["get a --order=descend --sort-by=modify", "Range", { sort_order: 2, sort_target: 3 }],
  ["get a --sort-by=create --limit=1", "Range", { sort_order: 1, sort_target: 2 }],
  ["get a --sort-by=create", "Range", { sort_order: 0, sort_target: 2 }],
  ["get a --sort-by=key --limit=1", "Range", { sort_order: 0, sort_target: 0 }],
  ["get a --order=descend --limit=1", "Range", { sort_order: 2, sort_target: 0 }],
  ["get a --at=0", "Range", { revision: 0 }],
  ["get a --at=2 --timeline=t", "RevisionAt", {}],
  ["del a", "DeleteRange", { key: "a", range_end: "" }],
  ["del a --prefix --command-timeout=9s", "DeleteRange", { key: "a", range_end: "b" }],
  ["del '' --from-key --command-timeout=9s", "DeleteRange", ALL],
  ["del a c --range --command-timeout=9s", "DeleteRange", { key: "a", range_end: "c" }],
  ["put a '' --lease=1f", "Put", { value: "", lease: 31n }],
  ["put a --ignore-value --ignore-lease", "Put", { ignore_value: true, ignore_lease: true }],
  ["put a b --ttl=1m", "Put", { value: "b" }],
  ["compaction 7 --physical", "Compact", { revision: 7, physical: true }],
  ["auth disable", "AuthDisable", {}],
  ["lease grant 60", "LeaseGrant", { TTL: 60 }],
  ["lease revoke 1f", "LeaseRevoke", { ID: 31n }],
  ["lease timetolive 1f", "LeaseTimeToLive", { ID: 31n }],
  ["lease keep-alive 1f --once", "LeaseKeepAlive", { ID: 31n }],
  ["user add a:b:c", "UserAdd", { name: "a", password: "b:c" }],
  ["user add a:b --new-user-password=c", "UserAdd", { name: "a:b", password: "c" }],
  ["user add a:b --no-password", "UserAdd", { name: "a:b", options: { no_password: true } }],
  ["user delete a", "UserDelete", { name: "a" }],
  ["user list", "UserList", {}],
  ["user grant-role a r", "UserGrantRole", { user: "a", role: "r" }],
  ["user revoke-role a r", "UserRevokeRole", { name: "a", role: "r" }],
  ["role delete r", "RoleDelete", { role: "r" }],
  ["role list", "RoleList", {}],
  ...[
    ["read a", { permType: 0, key: "a", range_end: "" }],
    ["write a c", { permType: 1, key: "a", range_end: "c" }],
    ["readwrite a --prefix", { permType: 2, key: "a", range_end: "b" }],
    ["read a --from-key", { key: "a", range_end: "\0" }],
    ["read ''", { key: "\0", range_end: "" }],
    ["read '' --from-key", ALL],
  ].map(([words, perm]) => [`role grant-permission r ${words}`, "RoleGrantPermission", { perm }]),
  ["role revoke-permission r '' --prefix", "RoleRevokePermission", ALL],
  ["member list", "MemberList", { linearizable: true }],
  ["member list --consistency=s", "MemberList", { linearizable: false }],
  [`member add m --peer-urls=${PEER}`, "MemberAdd", { peerURLs: [PEER], isLearner: false }],
  ["member add m --learner --peer-urls=unix://a/b", "MemberAdd", { isLearner: true }],
  ["member update 1f --peer-urls=https://[::1]:1", "MemberUpdate", { ID: 31n }],
  ["member remove 1f", "MemberRemove", { ID: 31n }],
  ["downgrade validate 3.5", "Downgrade", { action: 0, version: "3.5" }],
  ["downgrade enable 3.5", "Downgrade", { action: 1, version: "3.5" }],
  ["quota list", "PrefixQuotaList", {}],
  ["quota remove a", "PrefixQuotaSet", { prefix: "a", limit_bytes: 0, puts_per_second: 0 }],
  ["config set a b", "SettingSet", { name: "a", value: "b" }],
  ["config unset a", "SettingSet", { name: "a", value: "" }],
  ["lock a", "LeaseGrant", { TTL: 10 }],
  ["lock a --ttl=0", "LeaseGrant", { TTL: 60 }],
  ["elect a b", "LeaseGrant", { TTL: 60 }],
  ["elect a -l", "Range", { key: "a/" }],
  ["make-mirror MEMBER --rev=2 --no-dest-prefix", "Range", { count_only: true }],
  ["make-mirror MEMBER --rev=2 --dest-prefix=b", "Range", { count_only: true }],
  ["search a b --limit=1", "Range", { key: "b", range_end: "c" }],
  ["diff a --from=1 -w json", "RevisionAt", {}],
  ["history a -w json", "KeyHistory", { key: "a" }],
  ["history a --timeline=t", "RevisionAt", {}],
  ["undelete a --at=1 --exact --overwrite -w json", "RevisionAt", {}],
  ["undelete a --revert=2", "RevisionAt", {}],
  ["undelete a --revert=10 --overwrite", "RevisionAt", {}],
  ["undelete '' --prefix --at=2", "RevisionAt", {}],
  ["undelete '' --prefix --revert=2 --overwrite", "RevisionAt", {}],
])("%s sends %s", async (line, method, request) => {
  const { code, calls, requests, stderr } = await runScripted(line);
  expect([calls[0], requests[0]]).toMatchObject([method, request]);
  expect([code > 0, stderr]).toEqual([true, expect.stringContaining("unscripted")]);
});

test.each([
  ["put a", "b\n", { value: "b\n" }],
  ["user passwd a", "b c\nb c\n", { password: "b c" }],
  ["user passwd a", "b\nc\n", "passwords are different"],
  ["user passwd a --interactive=false", "b c\r\n", { password: "b c" }],
  [
    "txn",
    'ver("a") = "1"\n\nput a b\n\nget a\n\n',
    { compare: [{ key: "a" }], success: [{ request_put: { key: "a" } }], failure: [{}] },
  ],
  ["txn", "a = 1\n\n\n\n", "malformed comparison"],
  ["txn", "\nput a b\n\n", "EOF"],
  ["txn", "\n\nput\n\n", "invalid txn"],
  ["txn", "\nlease list\n\n\n", "invalid txn request"],
  ["txn", "\nput a b --help\n\n\n", "invalid txn request"],
  ["txn", "\ndel a --prefx\n\n\n", "invalid txn request"],
  ["txn", '\nput a "b\\x"\n\n\n', "invalid syntax"],
  ["txn", "\nput a b --ttl=1m\n\n\n", "--ttl is not supported"],
  ["txn", "\nget a --at=2\n\n\n", "--at and archives are not supported"],
  ["txn", "\nget a --timeline=t\n\n\n", "--at and archives are not supported"],
  ["watch -i", "", "EOF"],
  ["watch -i", 'watch "\\x"\n', "invalid syntax"],
  ["watch -i", "watch a --prefx\n", "unknown flag"],
  ["watch -i", "watch a b --prefix\n", "Invalid command"],
  ["watch -i", "watch a --\n", "Error: bad number"],
])("%s with the input %j", async (line, input, expected) => {
  const { requests, stderr } = await runScripted(line, {}, { input });
  if (typeof expected !== "string") expect(requests).toMatchObject([expected]);
  else expect([requests, stderr]).toEqual([[], expect.stringContaining(expected)]);
});

test.each([
  ["get a --output-version=3.5", { ETCDCTL_API: "2" }, false],
  ["get a --output-version=3.5", { ETCDCTL_API: "3" }, true],
  ["get a --output-version=3.5", {}, true],
  ["get a", { ETCDCTL_API: "2" }, true],
  ["get a --user=a:b", { ETCDCTL_USER: "root:c" }, false],
])("%s with the environment %j sends a request: %p", async (line, environment, isSent) => {
  expect((await runScripted(line, {}, { environment })).calls).toEqual(isSent ? ["Range"] : []);
});
