/**
 * Gives a cluster that awaits its restore the settings and prefix quotas of the backup. They are ordinary log entries
 * that precede the restore, so the cluster never serves keys without them. What was set on the new cluster stays.
 */
import {
  encodePrefixQuotaSetRequest,
  encodeSettingSetRequest,
  type ProtoWriter,
  type SettingsPreview,
} from "../../api/index.ts";
import { equalBytes } from "../../base/bytes.ts";
import { goQuote } from "../../base/go-quote.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import type { Membership } from "../../state/cluster/index.ts";
import { CommandKind, settingCommandKind } from "../../state/machine/index.ts";
import type { SettingsReader } from "../maintenance/member-settings.ts";
import type { Proposer } from "../requests/proposer.ts";
import type { SourceSettings } from "./restore-ports.ts";

/** The mode is the unit of the retention, so these two are restored together or not at all. */
const COMPACTION = ["auto-compaction-mode", "auto-compaction-retention"];

export interface RebuildParts {
  readonly membership: Pick<Membership, "settings" | "prefixQuotas">;
  readonly reader: SettingsReader;
  readonly proposer: Pick<Proposer, "proposeAs">;
  readonly awaitsRestore: () => boolean;
  /** Returns whether no key was ever written. */
  readonly isUnused: () => boolean;
}

/** The part of the source's settings that the cluster adopts. */
export interface SettingsPlan extends SourceSettings {
  /** Storage quota with these settings; undefined if none are adopted. */
  readonly quotaBytes: number | undefined;
  readonly warnings: readonly string[];
}

export function planSettings(
  parts: RebuildParts,
  source: SourceSettings,
  imageBytes: number,
): SettingsPlan {
  const { membership, reader } = parts;
  const values = new Map<string, string>();
  const warnings: string[] = [];
  let quotaBytes: number | undefined;
  const own = membership.settings.values();
  const isRebuild = parts.awaitsRestore();
  // Any other new cluster adopts only the limit on history, without which it would fill up, and only if it has none.
  const current = reader.read(own);
  const lacksLimit = typeof current !== "string" && current.retention.mode === "off";
  const adopted = [...source.values].filter(
    ([name]) => isRebuild || (lacksLimit && parts.isUnused() && COMPACTION.includes(name)),
  );
  const groups = Map.groupBy(adopted, ([name]) =>
    COMPACTION.includes(name) ? COMPACTION : [name],
  );
  for (const [names, group] of groups) {
    const skip = (reason: string): void => {
      const settings = group.map((pair) => pair.join("=")).join(" with ");
      warnings.push(`the source's setting ${settings} is not restored: ${reason}`);
    };
    const before = new Map([...own, ...values]);
    const after = new Map([...before, ...group]);
    const conflict = names.find(
      (name) => own.has(name) && own.get(name) !== source.values.get(name),
    );
    const isKnown = names.every((name) => reader.known.some((each) => each.name === name));
    const limits = isKnown ? reader.read(after) : "this release cannot change it at run time";
    const reinterpretation = group.length < names.length ? reader.checkChange(before, after) : null;
    if (conflict !== undefined) skip(`this cluster has its own value for ${conflict}`);
    else if (typeof limits === "string") skip(limits);
    else if (reinterpretation !== null) skip(reinterpretation);
    else if (names.includes("quota-backend-bytes") && limits.quotaBytes < imageBytes) {
      skip("the restored database would exceed it");
    } else {
      for (const [name, value] of group) values.set(name, value);
      quotaBytes = limits.quotaBytes;
    }
  }
  if (!isRebuild) return { values, prefixQuotas: [], quotaBytes, warnings };
  const ownQuotas = membership.prefixQuotas.list();
  const prefixQuotas = source.prefixQuotas.filter(
    ({ prefix }) => !ownQuotas.some((each) => equalBytes(each.prefix, prefix)),
  );
  return { values, prefixQuotas, quotaBytes, warnings };
}

export function previewSettings({ values, prefixQuotas }: SourceSettings): SettingsPreview {
  return {
    settings: Object.fromEntries(values),
    prefixQuotas: prefixQuotas.map(({ prefix, limit_bytes, puts_per_second }) => ({
      prefix: goQuote(prefix),
      limitBytes: limit_bytes,
      putsPerSecond: puts_per_second,
    })),
  };
}

/** Throws EtcdError. If only some entries were applied, the next restore plans the rest. */
export async function applySettings(
  { proposer }: RebuildParts,
  plan: SourceSettings,
): Promise<void> {
  const propose = <Request>(
    kind: number,
    encode: (writer: ProtoWriter, request: Request) => void,
    request: Request,
  ): Promise<unknown> =>
    new Promise((succeed, fail) =>
      proposer.proposeAs(MEMBER_ITSELF, kind, encode, request, { succeed, fail }),
    );
  for (const [name, value] of plan.values) {
    await propose(settingCommandKind(name), encodeSettingSetRequest, { name, value });
  }
  for (const quota of plan.prefixQuotas) {
    await propose(CommandKind.prefixQuotaSet, encodePrefixQuotaSetRequest, quota);
  }
}
