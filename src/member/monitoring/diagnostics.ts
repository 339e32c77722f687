/** Collects this member's diagnostics, for `cairn ctl doctor` and `GET /cluster` alike. */
import { readFileSync } from "node:fs";
import type { Diagnostics } from "../../api/answers/index.ts";
import { durationText } from "../../base/go-duration.ts";
import { hasOwnControlGroupLimit } from "../../io/index.ts";
import { SocketPeerTransport } from "../../peer/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import { ConfigProblem } from "../settings/config-problem.ts";
import { type Config, FLAGS } from "../settings/flag-table.ts";
import { readValue } from "../settings/flag-values.ts";
import { quotaBytesOf } from "../settings/quota.ts";
import { retentionOf } from "../settings/retention.ts";
import { shownValue } from "../settings/shown-flags.ts";

export function diagnosticsOf({
  member,
  config,
  transport,
}: Pick<EdgeParts, "member" | "config" | "transport">): Diagnostics {
  const { instruments, membership } = member.state;
  const { archive } = instruments;
  const foreignIds = transport instanceof SocketPeerTransport ? transport.foreignClusterIds() : [];
  return {
    settings: clusterWideSettings(
      config,
      membership.settings.values(),
      member.memory.limitBytes,
      hasOwnControlGroupLimit(readFileSync),
    ),
    archive: archive && {
      access: archive.access(),
      keyIds: [...archive.keyIds()],
      restoreTestFailure: archive.proof()?.failure ?? null,
      timeline: archive.timeline(),
    },
    foreignClusterIds: foreignIds.map(hexId),
  };
}

/** Gives equal texts to settings that have the same effect. `overrides` are the values of `cairn ctl config set`. */
export function clusterWideSettings(
  flags: Config,
  overrides: ReadonlyMap<string, string>,
  memoryLimitBytes: number,
  hasOwnGroupLimit: boolean,
): Diagnostics["settings"] {
  const values: Record<string, unknown> = { ...flags };
  for (const [name, text] of overrides) {
    const flag = FLAGS.get(name);
    const parsed = flag && readValue(flag, text);
    if (parsed !== undefined && "value" in parsed) values[name] = parsed.value;
  }
  const config = values as unknown as Config;
  const quotaBytes = quotaBytesOf(config["quota-backend-bytes"]);
  values["quota-backend-bytes"] = Number.isFinite(quotaBytes) ? quotaBytes : -1;
  values["memory-limit"] = Number.isFinite(memoryLimitBytes) ? memoryLimitBytes : 0;
  values["auto-compaction-retention"] = retentionText(config);
  values["auto-disarm"] ||= config["compact-when-full"];
  // An inherited limit, such as the size of a node, differs even between equal machines.
  const isLimitChosen = flags["memory-limit"] !== 0 || hasOwnGroupLimit;
  return [...FLAGS.values()].flatMap(({ name, kind, ifDifferent }) => {
    if (ifDifferent === undefined) return [];
    const text = kind === "duration" ? durationText(Number(values[name])) : String(values[name]);
    const isCritical = ifDifferent === "risk" && (name !== "memory-limit" || isLimitChosen);
    return [{ name, value: shownValue(name, text, "public"), isCritical }];
  });
}

/** Includes the mode, which has no effect of its own. */
function retentionText(config: Config): string {
  const text = config["auto-compaction-retention"];
  const retention = retentionOf(config["auto-compaction-mode"], text);
  if (retention instanceof ConfigProblem || retention.mode === "off") return "0";
  return retention.mode === "periodic"
    ? durationText(retention.periodMs)
    : `${retention.revisions} revisions`;
}
