/**
 * Writes docs/reference/configuration.md from the table of flags: `npm run docs`. A test holds that the page
 * is up to date.
 */
import { join } from "node:path";
import { RUNTIME_FLAGS } from "../src/base/runtime-flags.ts";
import { GATE_FLAGS, RENAMED } from "../src/cli/member/flag-aliases.ts";
import { GATES } from "../src/member/settings/feature-gates.ts";
import type { FlagRow } from "../src/member/settings/flag-row.ts";
import { FLAG_GROUPS, FLAGS } from "../src/member/settings/flag-table.ts";

export const configurationPath = join(
  import.meta.dir,
  "..",
  "docs",
  "reference",
  "configuration.md",
);

const code = (text: string) => `\`${text}\``;

function namesOf(support: FlagRow["support"]): string {
  const flags = [...FLAGS.values()].filter((flag) => flag.support === support);
  return flags.map(({ name }) => code(name)).join(", ");
}

const OPENING = `# Configuration reference

You can configure a member with flags, environment variables or a configuration file. These three are equivalent:

- the flag \`--data-dir=/var/lib/etcd\`
- the environment variable \`ETCD_DATA_DIR=/var/lib/etcd\`
- the line \`data-dir: /var/lib/etcd\` in the file that \`--config-file\` names

Setting both a flag and its environment variable is an error. If you use a configuration file, all other flags and environment variables
are ignored. A member does not start if it would lack a protection, such as client certificates or an archive, that an ignored setting requests.
Lists are comma-separated. If a flag is repeated, the last value wins, except for \`--feature-gates\`, whose values accumulate.

A size is a number of bytes, or has the unit K, M, G or T. Units are powers of 1024, so \`8G\`, \`8GB\`, \`8Gi\` and \`8GiB\` are equal, and \`1.5G\` is
\`1536M\`. The commands read sizes in the same way, except that \`bench disk --rw\` follows fio, for which \`1MiB\` is a million bytes.

A URL has the form \`http://HOST:PORT\`, \`https://HOST:PORT\`, \`unix://PATH\` or \`unixs://PATH\`. In a listen URL, the host must be an IP address
or \`localhost\`. A listen URL can also have the form \`unix:/PATH\`. If the port is 0 or empty, the operating system chooses one. An \`http\` and
an \`https\` client URL can share a port.

Settings that are marked **cairn:** do not exist in etcd. Those marked † should be equal on all members, and \`cairn ctl doctor\` compares them. The following etcd settings are accepted but have no effect, and the member logs
a warning if you set them: ${namesOf("ignored")}. The following etcd settings are rejected: ${namesOf("later")}.

## Configuration file

The file is YAML or JSON. Most keys are named like their flags, but TLS, socket and discovery settings are nested in sections.

\`\`\`yaml
name: m1
data-dir: /var/lib/etcd
listen-client-urls: https://10.0.0.1:2379,https://127.0.0.1:2379
advertise-client-urls: https://10.0.0.1:2379
client-transport-security:
  cert-file: /etc/etcd/ssl/server.crt
  key-file: /etc/etcd/ssl/server.key
corrupt-check-time: 3600000000000
\`\`\`

Run \`cairn config check etcd.yaml\` as the member's user to see whether and how it would start, and to find keys that would be ignored.
It also reads an environment file such as \`/etc/etcd/etcd.conf\`, including the archive's credentials, but not the unit or its drop-ins. It reports all settings that it refuses at once.
However, values that cannot be parsed hide the other errors, and files such as certificates are checked only once the settings are valid.
In automation, add \`--start-only\`, so that the check fails only if the member would not start.

The file must be UTF-8, and follows etcd's format:

- Durations are integers in nanoseconds, and a list of URLs is a single comma-separated string. Unlike etcd, cairn also accepts a value as
  you would write it on the command line, such as \`corrupt-check-time: 1h\` or \`auto-compaction-retention: 1\`, and a YAML list of URLs.
- Durations can also use days and weeks, as in \`30d\`. Always write a unit. A bare number that is too small is rejected for cairn's own
  settings, but not for etcd's.
- TLS settings belong in the sections \`client-transport-security\` and \`peer-transport-security\`. Their keys have no \`peer-\` prefix.
  Socket and discovery settings belong in \`socket-options\` and \`discovery-config\`.
- \`allowed-cn\` and \`allowed-hostname\` work in both TLS sections. Both keys take a list. Each item is one name, even if it contains commas.
  A single string with commas is ambiguous, so these keys and \`audit-log-users\` reject it.
- To set a revocation list, use \`CRLFile\` in the section \`ClientTLSInfo\` or \`PeerTLSInfo\`. \`AllowedCN\` and \`AllowedHostname\` are rejected
  in those two sections; use \`allowed-cn\` and \`allowed-hostname\` in the TLS sections instead.
- An empty list of URLs, hosts or log outputs selects the default. To disable a listener, use flags instead of a file, and give the
  listener's flag an empty value.
- etcd 3.7 does not read \`experimental-*\`, \`raft-*\` or v2 API keys from a file. cairn does read these keys. If one has an invalid value,
  cairn ignores the key and logs a warning.

## Changing settings at runtime

\`cairn ctl config set NAME VALUE\` changes a setting on all members at once, without a restart. The value overrides the flag on every
member, including members that join later. It survives restarts, and applies until you run \`config unset NAME\`. \`config list\` shows the
values in use. You can change these settings at runtime:
${RUNTIME_FLAGS.map(code).join(", ")}.
`;

function cell(text: string): string {
  return text
    .replaceAll("|", "\\|")
    .replaceAll("<", "&lt;")
    .replace(/^cairn:/, "**cairn:**");
}

function flagLine({ name, fallback, support, help, why, ifDifferent }: FlagRow): string {
  const note = { yes: "", ignored: " **No effect**", later: " **Rejected**" }[support];
  const reason = why === undefined ? "" : `: ${why}`;
  const value = fallback === "" ? "" : code(fallback);
  const mark = ifDifferent === undefined ? "" : " †";
  return `| ${code(name)} | ${cell(value)} | ${cell(`${help}${note}${reason}${mark}`)} |`;
}

export function configurationDocument(): string {
  const groups = FLAG_GROUPS.flatMap(({ title, flags }) => [
    `## ${title}\n`,
    "| setting | default | description |",
    "|---|---|---|",
    ...flags.map(flagLine),
    "",
  ]);
  const gates = GATES.map(
    ({ name, stage, fallback, help }) =>
      `| ${code(name)} | ${stage.toLowerCase()} | ${fallback} | ${help || "**No effect**"} |`,
  );
  return [
    OPENING,
    ...groups,
    "## Feature gates\n",
    "| gate | stage | default | description |",
    "|---|---|---|---|",
    ...gates,
    "\n## Flag names from etcd 3.5\n",
    `These settings are also accepted with the \`experimental-\` prefix: ${[...RENAMED.values()].map(code).join(", ")}.\n`,
    "These flags have become feature gates, and are still accepted:\n",
    "| flag | feature gate |",
    "|---|---|",
    ...[...GATE_FLAGS].map(([old, gate]) => `| ${code(old)} | ${code(gate)} |`),
    "",
  ].join("\n");
}

if (import.meta.main) await Bun.write(configurationPath, configurationDocument());
