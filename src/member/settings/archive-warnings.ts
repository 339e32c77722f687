/** Finds settings of the archive that are valid, but have no effect or defeat their own purpose. */
import { resolve, sep } from "node:path";
import { directoryOfUrl } from "../../io/bun/index.ts";
import { parseInitialCluster } from "../../state/cluster/index.ts";
import { type Config, FLAGS } from "./flag-table.ts";
import { readValue } from "./flag-values.ts";

const ARCHIVE_FLAGS = [...FLAGS.keys()].filter((name) => name.startsWith("archive-"));

export function archiveWarnings(config: Config): string[] {
  const warnings = config.archive === "" ? unusedFlagWarnings(config) : placeWarnings(config);
  return [...warnings, ...idleExitWarnings(config)];
}

function unusedFlagWarnings(config: Config): string[] {
  const unused = ARCHIVE_FLAGS.filter((name) => isSetForArchive(config, name));
  return unused.map((name) => `--${name} has no effect without --archive`);
}

function placeWarnings(config: Config): string[] {
  const warnings: string[] = [];
  const directory = directoryOfUrl(config.archive);
  if (directory !== null && isSetForArchive(config, "archive-endpoint")) {
    warnings.push("--archive-endpoint has no effect with a file:// archive");
  }
  if (config["in-memory"]) {
    if (
      config["archive-restore-test-interval"] > 0 &&
      !isDefault(config, "archive-restore-test-interval")
    ) {
      warnings.push(
        "--archive-restore-test-interval has no effect with --in-memory, because a restore test needs a disk",
      );
    }
    return warnings;
  }
  if (directory !== null && isInside(directory, config["data-dir"])) {
    warnings.push(
      "--archive is inside --data-dir, so losing the data directory also loses the archive",
    );
  }
  if (config["archive-sync"] && config["wal-dir"] !== `${config["data-dir"]}/member/wal`) {
    warnings.push(
      "a member with --wal-dir cannot restore itself from its archive, even with " +
        "--archive-sync; if its disk is lost, you must rebuild it with cairn ctl restore",
    );
  }
  return warnings;
}

function idleExitWarnings(config: Config): string[] {
  const idleMs = config["idle-exit"];
  if (idleMs < 0) return ["--idle-exit has no effect, because it is negative"];
  if (idleMs === 0) return [];
  if (parseInitialCluster(config["initial-cluster"]).size > 1) {
    return [
      "--idle-exit stops each member once the whole cluster is idle, so a client must start a quorum again",
    ];
  }
  const isVolatile = config["in-memory"] && config.archive === "";
  return isVolatile
    ? ["with --in-memory and no --archive, all data is lost when --idle-exit stops the member"]
    : [];
}

/** A witness in a bucket uses --archive-endpoint too. */
function isSetForArchive(config: Config, name: string): boolean {
  const hasWitnessBucket = config.witness !== "" && directoryOfUrl(config.witness) === null;
  return !isDefault(config, name) && !(name === "archive-endpoint" && hasWitnessBucket);
}

function isDefault(config: Config, name: string): boolean {
  const flag = FLAGS.get(name)!;
  const fallback = readValue(flag, flag.fallback);
  return "value" in fallback && Bun.deepEquals(fallback.value, config[name as keyof Config]);
}

export function isInside(path: string, directory: string): boolean {
  return `${resolve(path)}${sep}`.startsWith(`${resolve(directory)}${sep}`);
}
