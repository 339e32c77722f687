/** Formats the changes that `history` prints. */
import type { Event, KeyChange, KeyValue } from "../../../api/index.ts";
import { jsonObject, jsonString, keyText, messageEntries } from "../../output/index.ts";
import { leaseText } from "../printers/lease-text.ts";
import { deadlineText } from "./deadline-text.ts";
import { timeText } from "./moment.ts";
import type { Commit } from "./prefix-log.ts";

function kindOf({ event }: KeyChange, before: KeyChange | null): "deleted" | "created" | "changed" {
  if (event!.type === 1) return "deleted";
  // A restore can bring back the first version of a key that still exists.
  return event!.kv!.version === 1 && before?.event?.type !== 0 ? "created" : "changed";
}

export function changeLine(change: KeyChange, before: KeyChange | null): string {
  const { mod_revision, value } = change.event!.kv!;
  const time = change.second > 0 ? `${timeText(change.second)} ` : "";
  const kind = kindOf(change, before);
  return `${mod_revision} ${time}${kind}${kind === "deleted" ? "" : ` ${value.length} B`}\n`;
}

export async function changeText(change: KeyChange, before: KeyChange | null): Promise<string> {
  const { valueDiff, writerText } = await import("./value-text.ts");
  const kv = change.event!.kv!;
  const kind = kindOf(change, before);
  const recordOf = (each: KeyChange | null): KeyValue | undefined =>
    each === null || each.event!.type === 1 ? undefined : each.event!.kv!;
  const writer = kind === "deleted" ? "" : writerText(recordOf(before), kv);
  const lines = [
    `revision ${kv.mod_revision} (${kind})`,
    ...(change.second > 0 ? [`Date:   ${timeText(change.second)}`] : []),
    ...(writer === "" ? [] : [`Writer: ${writer}`]),
    ...(kv.lease === 0n ? [] : [`Lease:  ${leaseText(kv.lease)}`]),
    ...(kv.expires_ms === undefined ? [] : [`Expiry: ${deadlineText(kv)}`]),
  ];
  const shown = kind === "deleted" ? [] : valueDiff(recordOf(before), kv);
  const body = shown.map((line) => `    ${line}\n`).join("");
  return `${lines.join("\n")}\n${body === "" ? "" : `\n${body}`}`;
}

export function changeJson({ event, second }: KeyChange): string {
  const isDeletion = event!.type === 1;
  const time = second > 0 ? jsonString(new Date(second * 1000).toISOString()) : undefined;
  return jsonObject([
    ["type", jsonString(isDeletion ? "delete" : "put")],
    ["time", time],
    ...messageEntries("KeyValue", event!.kv),
  ]);
}

function eventText(event: Event): string {
  return `${kindOf({ event, second: 0 }, null)} ${keyText(event.kv!.key)}`;
}

export function commitLines({ revision, second, events }: Commit): string {
  const time = second > 0 ? `${timeText(second)} ` : "";
  return events.map((event) => `${revision} ${time}${eventText(event)}\n`).join("");
}

export async function commitText({ revision, second, events }: Commit): Promise<string> {
  const { valueDiff, writerText } = await import("./value-text.ts");
  const lines = [`revision ${revision}`, ...(second > 0 ? [`Date:   ${timeText(second)}`] : [])];
  for (const event of events) {
    const { type, kv, prev_kv } = event;
    const writer = type === 1 ? "" : writerText(prev_kv, kv!);
    lines.push(`  ${eventText(event)}${writer && ` (by ${writer})`}`);
    if (type !== 1) for (const line of valueDiff(prev_kv, kv)) lines.push(`    ${line}`);
  }
  return `${lines.join("\n")}\n`;
}
