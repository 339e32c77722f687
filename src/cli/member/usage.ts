/** Usage text for `-h` and for command line errors. */
import { FLAG_GROUPS } from "../../member/settings/index.ts";
import { isCalledCairn } from "../args/called-name.ts";
import { withManualPaths } from "../manual-path.ts";

const ETCD_USAGE = `Usage:

  etcd [flags]
    Start an etcd server.

  etcd --version
    Show the version of etcd.

  etcd -h | --help
    Show the help information about etcd.
`;

const CAIRN_USAGE = `Usage:
  cairn server [flags]

Run "cairn server --help" for examples and flags.
`;

const INTRODUCTION = `Runs a member. Without flags, it is a cluster of one on localhost:2379.

Examples:
  # Try cairn, without writing to the disk
  cairn server --in-memory --log-format console --log-level error

  # Keep the data in ./data, and back it up continuously
  cairn server --data-dir data --compact-when-full --archive s3://my-bucket/store

  # Accept only clients that have a certificate
  cairn cert init && cairn cert issue server m1 && cairn cert issue client root
  cairn server --client-cert-auth --trusted-ca-file certs/ca.crt \\
    --cert-file certs/server-m1.crt --key-file certs/server-m1.key \\
    --listen-client-urls https://localhost:2379 --advertise-client-urls https://localhost:2379

Main flags:
  --data-dir DIR                where the data is kept (default: <name>.etcd)
  --compact-when-full           discard old revisions instead of rejecting writes at the quota
  --quota-backend-bytes BYTES   the quota (default: 2 GiB)
  --archive URL                 back up continuously to a bucket or a directory
  --listen-client-urls URLS     where to listen for clients; also set --advertise-client-urls
  --name NAME                   this member's name in --initial-cluster
  --initial-cluster MEMBERS     the members of a new cluster, as NAME=PEER_URL,...
  --self-managed                let the members form, resize and repair the cluster

Each flag can also be a variable, such as ETCD_DATA_DIR for --data-dir.

Check a running cluster:  cairn ctl doctor
Web console:              http://localhost:2379/console
Three members with TLS:   docs/guides/certificates.md
The manual:               docs/README.md
`;

/** Returns the text that follows an error in the command line. */
export function usageText(): string {
  return isCalledCairn() ? CAIRN_USAGE : ETCD_USAGE;
}

export function printHelp(): void {
  if (!isCalledCairn()) {
    process.stderr.write(`${ETCD_USAGE}\n`);
    process.stdout.write(flagHelp());
    return;
  }
  // On a terminal, hundreds of lines of flags would push the examples off the screen.
  const flags = process.stdout.isTTY
    ? "All flags:                cairn server --help | less\n"
    : `\n${flagHelp()}`;
  process.stdout.write(withManualPaths(INTRODUCTION) + flags);
}

function flagHelp(): string {
  const lines: string[] = [];
  for (const group of FLAG_GROUPS) {
    lines.push(`${group.title}:`);
    for (const flag of group.flags) {
      if (flag.support === "later") continue;
      const fallback =
        flag.kind === "bool" && flag.fallback === "false" ? "'false'" : `'${flag.fallback}'`;
      const effect = flag.support === "ignored" ? " It has no effect." : "";
      lines.push(`  --${flag.name} ${fallback}`, `    ${flag.help}${effect}`);
    }
    lines.push("");
  }
  return lines.join("\n");
}
