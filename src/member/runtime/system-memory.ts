/** The memory of this process and the limit of its control group, for members and commands. */
import { readFileSync } from "node:fs";
import { BunProcessMemory } from "../../io/bun/index.ts";
import { controlGroupLimit, controlGroupMemory } from "./control-group-limit.ts";

export function processMemory(): BunProcessMemory {
  return new BunProcessMemory(() => controlGroupMemory(readText));
}

export function systemLimit(): number {
  return controlGroupLimit(readText);
}

function readText(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null; // the control group has the other version, or the system is not Linux
  }
}
