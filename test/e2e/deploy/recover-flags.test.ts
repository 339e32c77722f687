import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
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
