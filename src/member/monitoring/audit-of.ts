/** Opens the audit log according to the flags. */

import { fileErrorText } from "../../base/file-error-text.ts";
import { type LogRotation, type RootLogger, RotatingFile } from "../../io/bun/log/index.ts";
import { AUDITED_METHODS, type MemberOptions } from "../../server/index.ts";
import { ConfigProblem } from "../settings/config-problem.ts";
import type { Config } from "../settings/flag-table.ts";

/** Keeps ten old files of 100 MB each. */
const ROTATION: LogRotation = {
  sizeBytesMax: 100 * 1024 * 1024,
  ageDaysMax: 0,
  backupsMax: 10,
  isLocalTime: false,
  isCompressed: false,
};

/** Flags that limit the audit log to certain calls. */
const NARROWING = ["audit-log-prefix", "audit-log-users", "audit-log-methods"] as const;
type AuditFlag = "audit-log" | (typeof NARROWING)[number];

/**
 * Returns the audit options; null without an audit log. An unknown method or an unwritable file is
 * an error, because a gap in the audit log would be noticed only when it is needed.
 */
export function auditOf(
  config: Pick<Config, AuditFlag>,
  log: Pick<RootLogger, "warn">,
): MemberOptions["audit"] | ConfigProblem {
  const path = config["audit-log"];
  const methods = config["audit-log-methods"];
  const unknown = methods.find((method) => !AUDITED_METHODS.some((name) => name === method));
  if (unknown !== undefined) {
    const names = AUDITED_METHODS.join(", ");
    const why = `--audit-log-methods: ${JSON.stringify(unknown)} is not an audited method; valid methods are: ${names}`;
    return new ConfigProblem("start", why);
  }
  if (path === "") {
    const idle = NARROWING.filter((name) => config[name].length > 0);
    if (idle.length > 0)
      log.warn("ignoring flags that have no effect without --audit-log", { flags: idle });
    return null;
  }
  let file: RotatingFile;
  try {
    file = new RotatingFile(path, ROTATION);
  } catch (error) {
    return new ConfigProblem("start", `--audit-log: ${fileErrorText("open", path, error)}`);
  }
  return {
    write: (lines) => file.write(lines),
    close: () => file.close(),
    prefix: config["audit-log-prefix"],
    users: config["audit-log-users"],
    methods,
  };
}
