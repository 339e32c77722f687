import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promoteCommand } from "../../../src/archive/index.ts";
import { bucketVariables } from "../../../src/base/printed-command.ts";
import { needs } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const script = readFileSync(join(repositoryDirectory, "deploy/systemd/recover.sh"), "utf8");
const functions = script.slice(0, script.indexOf("load_settings() {"));

needs("linux", "bash", "xargs").test.each([
  [
    "etcd --data-dir=/a \\\n# --name x\n --name b --peer-auto-tls",
    "--data-dir=/unused",
    "DATA_DIR=/a,NAME=b,PEER_AUTO_TLS=true",
  ],
  [
    "etcd --name a\nExecStart=\nExecStart=etcd --data-dir '/a b' $MORE --name=%H",
    "",
    "DATA_DIR=/a b",
  ],
  [
    "etcd $DAEMON_ARGS",
    '--archive-key-command="get --name a && b"',
    "ARCHIVE_KEY_COMMAND=get --name a && b",
  ],
  ["sh -c 'etcd --data-dir=/a >>/log'", "", ""],
])("recover.sh reads ExecStart=%j with DAEMON_ARGS=%j", (command, DAEMON_ARGS, expected) => {
  const program = `${functions}
    systemctl() { echo "$UNIT"; }
    export_flags
    env`;
  const env = { PATH: process.env.PATH, UNIT: `ExecStart=${command}`, DAEMON_ARGS };
  const { stdout, exitCode } = Bun.spawnSync(["bash", "-c", program], { env });
  const variables = String(stdout).match(/(?<=^ETCD_).*/gm) ?? [];
  expect([exitCode, variables.sort().join()]).toEqual([0, expected]);
});

const allFunctions = script
  .slice(0, script.indexOf('action=""'))
  .replace("=/etc/etcd/etcd.conf", "=/dev/null");
const REFUSAL = "recover: cannot tell the member's directories";

needs("linux", "bash", "xargs").test.each([
  [`etcd --data-dir=\${DIR}/b`, "DIR=/a", "/a/b"],
  ["etcd --data-dir $ETCD_DATA_DIR", "ETCD_DATA_DIR=/a", "/a"],
  ["etcd $OPTIONS", "'OPTIONS=--name b --data-dir /a'", "/a"],
  ["etcd --name=%H --data-dir=/a", "", "/a"],
  ["etcd --name=b", "", "/work/b.etcd"],
  [`sh -c 'etcd --data-dir="\${ETCD_DATA_DIR}"'`, "ETCD_DATA_DIR=/a", "/a"],
  [
    `sh -c "etcd --name=\\"\${ETCD_NAME}\\" --data-dir=\\"\${ETCD_DATA_DIR}\\""`,
    "ETCD_NAME=b ETCD_DATA_DIR=/a",
    "/a",
  ],
  [`sh -c 'etcd --data-dir=$\${ETCD_DATA_DIR}'`, "ETCD_DATA_DIR=/a", "/a"],
  [`sh -c 'etcd --data-dir "$$ETCD_DATA_DIR"'`, "ETCD_DATA_DIR=/a", "/a"],
  ['sh -c "etcd --data-dir=\\"/b\\""', "ETCD_DATA_DIR=/a", REFUSAL],
  ["sh -c 'etcd --data-dir=/a'", "", REFUSAL],
  ["etcd --name=%H", "", REFUSAL],
  [`etcd --data-dir=\${HOME}`, "", REFUSAL],
  ["etcd --data-dir=%S/etcd --wal-dir=%S/wal", "", "/var/lib/etcd\n"],
  ["etcd --data-dir %S/%N", "", "/var/lib/etcd\n"],
  ["etcd --data-dir=/a/%%S", "", REFUSAL],
  ["etcd --data-dir=/a --wal-dir=%h/wal", "", REFUSAL],
  ["etcd --config-file=%h/etcd.yml", "", REFUSAL],
])("recover.sh finds the directory of ExecStart=%j with %j", (COMMAND, VARIABLES, expected) => {
  const program = `${allFunctions}
    cairn() { :; }; curl() { :; }
    systemctl() {
      case "$*" in cat*) echo "ExecStart=$COMMAND" ;; *Working*) echo /work ;; *) echo "$VARIABLES" ;; esac
    }
    load_settings 2>&1
    echo "$data"`;
  const env = { PATH: process.env.PATH, HOME: "/root", COMMAND, VARIABLES };
  expect(String(Bun.spawnSync(["bash", "-c", program], { env }).stdout)).toStartWith(expected);
});

needs("linux", "bash").test.each([
  ["255", "", 0],
  ["", "ff", 0],
  ["2550", "ff0", 1],
  ["", "", 1],
])(
  "a restore of the cluster ff that finds the IDs %j and %j exits with %d",
  (status, peer, code) => {
    const program = `${allFunctions}
    on() {
      case $2 in describe_member) echo m1 url ;; prepare_data) echo ff ;; has_cluster_id) $2 $3 ;; esac
    }
    ctl() { printf '"ClusterID" : ${status}\\n"MemberID" : 1\\n'; }
    peer_get() { printf 'X-Etcd-Cluster-Id: ${peer}\\r\\n'; }
    hosts=(m1) snapshot=$BASH at="" users="" bump=0 confirmed=yes id=1 ETCD_INITIAL_ADVERTISE_PEER_URLS=url
    restore`;
    expect(Bun.spawnSync(["bash", "-c", program]).exitCode).toBe(code);
  },
);

const [HEALTHY, UNHEALTHY] = ["true", "false"].map((text) => `echo '{"health":"${text}"}'`);

needs("linux", "bash").test.each([
  [HEALTHY, "return 7", "return 7", 0],
  [UNHEALTHY, HEALTHY, HEALTHY, 3],
  ["return 7", "return 7", "return 7", 3],
  ["return 7", HEALTHY, "return 7", 0],
  ["return 52", "return 28", HEALTHY, 0],
  ["return 52", UNHEALTHY, "return 7", 3],
  ["return 60", "return 7", "return 7", 1],
  ["echo 404 page not found", "return 7", "return 7", 1],
])(
  "has_quorum with %j at the client URL, %j at the peer URL and %j at its listener exits with %d",
  (client, peer, listener, code) => {
    const program = `${allFunctions}
    curl() {
      case "$*" in *--connect-to*) ${listener} ;; *:2380/health*) ${peer} ;; *:2379/health*) ${client} ;; esac
    }
    has_quorum || exit $?`;
    const env = { PATH: process.env.PATH };
    expect(Bun.spawnSync(["bash", "-c", program], { env }).exitCode).toBe(code);
  },
);

needs("linux", "bash").test.each([
  ["NOSPACE", "this member", 2379, "the cluster has a quorum"],
  ["CORRUPT", "this member", 2379, "the cluster has a quorum"],
  ["NOSPACE", "another member", 12380, "m2 (http://127.0.0.1:12380) has a quorum"],
  ["CORRUPT", "another member", 12380, "m2 (http://127.0.0.1:12380) has a quorum"],
])(
  "force-new-cluster does not mistake the alarm %s at %s for a lost quorum",
  (alarm, _, port, refusal) => {
    // The command must end before it stops the member.
    const program = `${allFunctions}
    id() { echo 0; }; rm() { :; }; systemctl() { [ $1 = start ] || exit 9; }
    load_settings() { data=$DATA; }; confirm() { :; }
    find_members() { echo http://127.0.0.1:2380 m1 voter; echo http://127.0.0.1:12380 m2 voter; }
    unset SECONDS; SECONDS=0; sleep() { SECONDS=$((SECONDS + $1)); }
    curl() {
      case "$*" in *:${port}/health*exclude=${alarm}*) ${HEALTHY} ;; *) ${UNHEALTHY} ;; esac
    }
    force_new_cluster`;
    const env = { PATH: process.env.PATH, DATA: join(repositoryDirectory, "src") };
    const { stderr, exitCode } = Bun.spawnSync(["bash", "-c", program], { env });
    expect([exitCode, String(stderr)]).toEqual([1, expect.stringContaining(refusal)]);
  },
);

needs("linux", "bash").test(
  "force-new-cluster waits for a healthy member that starts slowly",
  () => {
    const program = `${allFunctions}
    id() { echo 0; }; rm() { :; }; systemctl() { :; }; check_survivor() { exit 9; }
    load_settings() { data=$DATA; }
    unset SECONDS; SECONDS=0; sleep() { SECONDS=$((SECONDS + $1)); }
    curl() { [ $SECONDS -ge 12 ] || return 7; ${HEALTHY}; }
    force_new_cluster`;
    // This directory has a folder named member.
    const env = { PATH: process.env.PATH, DATA: join(repositoryDirectory, "src") };
    const { stderr } = Bun.spawnSync(["bash", "-c", program], { env });
    expect(String(stderr)).toContain("the cluster has a quorum");
  },
);

needs("linux", "bash").test.each(["file:///archive", "s3://bucket/a", "gs://bucket/a"])(
  "recover.sh promotes the timeline that a member has logged for %s",
  (address) => {
    const target = { address, variables: bucketVariables(address, {}) };
    const LOG = `unless this cluster is a test copy, run: ${promoteCommand(target, "5a-0002")}`;
    const program = `${allFunctions}
      read_log() { echo "$LOG"; }
      archive_command() { echo "$@"; }
      ctl() { :; }
      promote_timeline`;
    const env = { PATH: process.env.PATH, LOG, ETCD_ARCHIVE: address };
    const { stdout } = Bun.spawnSync(["bash", "-c", program], { env });
    expect(String(stdout)).toBe(`archive promote ${address} --timeline 5a-0002\n`);
  },
);
