import { expect, test } from "bun:test";
import { makeConfig } from "./config.ts";
import { ConfigProblem } from "./config-problem.ts";
import { noGivenFlags } from "./given-flags.ts";

const ARCHIVE = "archive=file:///archive";
const WITNESS = "witness=file:///witness";
const ENDPOINT = "archive-endpoint=http://127.0.0.1:1";
const TWO_MEMBERS = "initial-cluster=a=http://a:2380,b=http://b:2380";

/** Returns the error, or the warnings about the archive, for flags in the form `name=value`. */
function complaintsOf(flags: string): string[] {
  const given = noGivenFlags();
  for (const flag of flags.split(" ")) {
    const [name, ...value] = flag.split("=");
    given.values.set(name!, value.join("=") || "true");
  }
  const made = makeConfig(given);
  if (made instanceof ConfigProblem) return [`error: ${made.message}`];
  return made.notices.map(({ message }) => message).filter((text) => /archive|idle/.test(text));
}

test.each([
  ["archive-sync", "error: --archive-sync requires --archive"],
  [`${ARCHIVE} archive-sync ${TWO_MEMBERS}`, "error: --archive-sync is only for single-member"],
  [`${ARCHIVE} archive-interval=-1s`, "error: --archive-interval must be greater than 0"],
  [`${ARCHIVE} archive-retention=-1h`, "error: --archive-retention must not be negative"],
  [
    `${ARCHIVE} archive-restore-test-interval=-1h`,
    "error: --archive-restore-test-interval must not be negative",
  ],
  ["archive-interval=5s", "--archive-interval has no effect without --archive"],
  ["archive-retention=-1h", "--archive-retention has no effect without --archive"],
  [
    "archive-restore-test-interval=1h",
    "--archive-restore-test-interval has no effect without --archive",
  ],
  ["archive-endpoint=http://127.0.0.1:1", "--archive-endpoint has no effect without --archive"],
  [
    `${ARCHIVE} archive-endpoint=http://127.0.0.1:1`,
    "--archive-endpoint has no effect with a file",
  ],
  [
    `${ARCHIVE} in-memory archive-restore-test-interval=1h`,
    "--archive-restore-test-interval has no effect with",
  ],
  [`${ARCHIVE} archive-sync wal-dir=/wal`, "a member with --wal-dir cannot restore itself"],
  ["archive=file:///data/archive data-dir=/data/", "--archive is inside --data-dir"],
  [`${WITNESS} ${ENDPOINT}`, "--archive-endpoint has no effect without --archive"],
  ["witness=file:///data/witness data-dir=/data", "error: --witness must not be inside --data-dir"],
  [`${WITNESS} in-memory`, "error: --witness and --in-memory cannot"],
  [`${WITNESS} unsafe-no-fsync`, "error: --witness and --unsafe-no-fsync cannot"],
  [`${WITNESS} self-managed`, "error: --witness and --self-managed cannot"],
  [`${WITNESS} ${ARCHIVE} archive-sync`, "error: --witness and --archive-sync cannot"],
  ["idle-exit=-1m", "--idle-exit has no effect"],
  [`idle-exit=1m ${TWO_MEMBERS}`, "--idle-exit stops each member"],
  ["idle-exit=1m in-memory", "with --in-memory and no --archive, all data is lost"],
])("%s is reported", (flags, expected) => {
  expect(complaintsOf(flags).map((text) => text.slice(0, expected.length))).toEqual([expected]);
});

test.each([
  "archive-interval=1s archive-retention=720h archive-sync=false",
  `${ARCHIVE} archive-sync in-memory idle-exit=1m archive-restore-test-interval=0s`,
  `${ARCHIVE} archive-retention=0s wal-dir=/wal`,
  "archive=file:///data-archive data-dir=/data archive-sync",
  `witness=s3://bucket ${ENDPOINT}`,
  `witness=s3://bucket ${ENDPOINT} ${ARCHIVE}`,
])("%s is accepted silently", (flags) => {
  expect(complaintsOf(flags)).toEqual([]);
});
