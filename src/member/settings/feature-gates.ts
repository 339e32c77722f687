/**
 * Parses `--feature-gates`: `Name=bool,Name=bool`, also AllAlpha and AllBeta for all gates of a
 * stage. Errors have etcd's messages.
 */
import { parseBool } from "../../base/go-number.ts";
import { ConfigProblem } from "./config-problem.ts";

interface Gate {
  readonly name: string;
  readonly stage: "ALPHA" | "BETA";
  readonly fallback: boolean;
  /** Effect of the gate, for docs/reference/configuration.md; empty if it has none here. */
  readonly help: string;
}

const gate = (name: string, stage: Gate["stage"], fallback: boolean, help: string): Gate => ({
  name,
  stage,
  fallback,
  help,
});

export const GATES: readonly Gate[] = [
  gate("AllAlpha", "ALPHA", false, "Default for all alpha gates that are not set explicitly."),
  gate("AllBeta", "BETA", false, "Default for all beta gates that are not set explicitly."),
  gate(
    "CompactHashCheck",
    "ALPHA",
    false,
    "Periodically compare the members' hashes of compacted data to detect corruption.",
  ),
  gate(
    "InitialCorruptCheck",
    "ALPHA",
    false,
    "Compare data with the other members at startup to detect corruption.",
  ),
  // Off in etcd, where a new leader therefore renews every lease in full.
  gate(
    "LeaseCheckpoint",
    "ALPHA",
    true,
    "Preserve the remaining TTL of leases across leader changes.",
  ),
  // Follows LeaseCheckpoint unless it is set explicitly. Checkpoints are always persisted here.
  gate("LeaseCheckpointPersist", "ALPHA", true, ""),
  gate(
    "SetMemberLocalAddr",
    "ALPHA",
    false,
    "Use the advertised peer address as the source address of peer connections.",
  ),
  // A member can serve while it defragments.
  gate("StopGRPCServiceOnDefrag", "ALPHA", false, ""),
  gate("PriorityRequest", "ALPHA", false, "Revoke leases even when the member is overloaded."),
  gate("TxnModeWriteWithSharedBuffer", "BETA", true, ""),
  gate("FastLeaseKeepAlive", "BETA", true, ""),
  gate("NonBlockingDefrag", "BETA", true, ""),
];

const GROUPS: ReadonlyMap<string, string> = new Map([
  ["AllAlpha", "ALPHA"],
  ["AllBeta", "BETA"],
]);

/** Returns the settings by name, or an error. Groups come first. */
export function readGates(text: string): ReadonlyMap<string, boolean> | string {
  const settings = new Map<string, boolean>();
  for (const part of text.split(",").filter((item) => item.trim() !== "")) {
    const [name, value] = part.split("=").map((item) => item.trim()) as [string, string?];
    if (value === undefined) return `missing bool value for ${name}`;
    if (!GATES.some((gate) => gate.name === name)) return `unrecognized feature gate: ${name}`;
    const parsed = parseBool(value);
    if ("failure" in parsed) return `invalid value of ${name}=${value}, err: ${parsed.failure}`;
    settings.set(name, parsed.value);
  }
  // The explicit setting of a gate overrides its group, in any order.
  const groups = [...GROUPS].flatMap(([group, stage]): [string, boolean][] => {
    const value = settings.get(group);
    const members = GATES.filter((gate) => gate.stage === stage);
    return value === undefined ? [] : members.map(({ name }) => [name, value]);
  });
  return new Map([...groups, ...settings]);
}

/** Returns the setting of every gate, or an error. */
export function parseFeatureGates(text: string): ReadonlyMap<string, boolean> | ConfigProblem {
  const given = readGates(text);
  if (typeof given === "string") return new ConfigProblem("verify", given);
  const settings = new Map([
    ...GATES.map(({ name, fallback }) => [name, fallback] as const),
    ...given,
  ]);
  if (!given.has("LeaseCheckpointPersist")) {
    settings.set("LeaseCheckpointPersist", settings.get("LeaseCheckpoint") === true);
  }
  if (settings.get("LeaseCheckpointPersist") && !settings.get("LeaseCheckpoint")) {
    return new ConfigProblem(
      "verify",
      "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
    );
  }
  return settings;
}
