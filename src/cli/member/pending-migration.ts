/**
 * Checks the first start after a system package has replaced etcd. The removal of etcd's package deletes its unit
 * together with any edits, so the remaining settings may select another directory or omit TLS.
 *
 * The package (build/release/packages/after-install.sh) writes a file that exists until the member has started. If
 * the journal has etcd's last run, the file contains that command line, followed by one variable on each line.
 */
import { readFileSync, rmSync } from "node:fs";
import { memberPaths } from "../../base/member-paths.ts";
import { DatabaseImage } from "../../database/index.ts";
import { BunDisk } from "../../io/bun/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import { type Config, noGivenFlags } from "../../member/settings/index.ts";
import { hasSegments, storedMembersOf } from "../../storage/index.ts";
import { flagNameOf } from "./read-environment.ts";
import { EXIT_FAILED, failStart } from "./refuse.ts";
import { runMember } from "./run-member.ts";
import { flagOf, setFlag } from "./set-flag.ts";

const ACCESS_HINT = " (if it is there, check the mount, and that the service's user owns it)";
/** Settings that a member with data ignores, or that act once. Operators change them without restarting etcd. */
const ONE_TIME_SETTINGS =
  /^(initial-cluster|initial-advertise-peer-urls|discovery|force-new-cluster)/;

/** Runs the member only if it has etcd's settings and data, and deletes the file once it has started. */
export async function runMigratedMember(
  path: string,
  config: Config,
  givenValues: ReadonlyMap<string, string>,
  log: RootLogger,
): Promise<number> {
  const error = settingsError(readFileSync(path, "utf8"), givenValues) ?? dataError(config);
  if (error !== null) {
    return failStart(
      log,
      `this member replaces etcd, but ${error}. Restore etcd's settings in the files that ` +
        `"systemctl cat etcd" names. If the difference is intended, delete ${path}`,
    );
  }
  const status = await runMember(config, log);
  try {
    if (status !== EXIT_FAILED) rmSync(path, { force: true });
  } catch (cause) {
    log.warn(`the migration is complete; delete ${path}`, { error: (cause as Error).message });
  }
  return status;
}

/** Describes the settings of etcd's last run that are now missing or different. */
export function settingsError(lastRun: string, given: ReadonlyMap<string, string>): string | null {
  // Whether the journal quotes an argument depends on the version of systemd.
  const unquote = (text = ""): string => text.replace(/["\\]/g, "").trim();
  const former = noGivenFlags();
  for (const setting of unquote(lastRun).split(/\n| (?=--?[a-z])/)) {
    const [, flag, variable = "", value = "true"] =
      /^(?:--?([\w-]+)|(ETCD_\w+))(?:[= ](.*))?$/.exec(setting) ?? [];
    const name = flag ?? flagNameOf(variable);
    if (flagOf(name)?.help.startsWith("cairn:") === false) setFlag(former, name, value.trim());
  }
  const missing = [...former.values]
    .filter(([name]) => name === "config-file" || !former.values.get("config-file"))
    .filter(([name]) => !ONE_TIME_SETTINGS.test(name))
    .filter(([name, value]) => unquote(given.get(name)) !== value)
    .map(([name, value]) => `--${name}=${value}`);
  return missing.length === 0 ? null : `lacks settings of etcd's last run: ${missing.join(" ")}`;
}

function dataError(config: Config): string | null {
  const disk = new BunDisk();
  const { databasePath, walDirectory } = memberPaths(config["data-dir"], config["wal-dir"]);
  if (!disk.exists(databasePath)) return `finds no data in ${config["data-dir"]}${ACCESS_HINT}`;
  if (!hasSegments({ disk, walDirectory }))
    return `finds no write-ahead log in ${walDirectory}${ACCESS_HINT}`;
  const image = DatabaseImage.open(disk, databasePath);
  if (typeof image === "string") return `cannot read its database: ${image}`;
  const stored = storedMembersOf(image).members.map(({ clientUrls }) => clientUrls.toSorted());
  image.close();
  const own = config["advertise-client-urls"].toSorted().join();
  // The members of a restored snapshot have not published their URLs yet.
  if (stored.some((urls) => urls.length === 0 || urls.join() === own)) return null;
  return `would advertise ${own}, while the members in ${databasePath} have ${stored.join(" and ")}`;
}
