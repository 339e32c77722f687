/** The memory of this process and the limit of its control group, for members and commands. */
import { readFileSync } from "node:fs";
import { BunProcessMemory } from "../../io/bun/index.ts";
import { controlGroupLimit, controlGroupMemory } from "../../io/index.ts";

export function processMemory(): BunProcessMemory {
  return new BunProcessMemory(() => controlGroupMemory(readFileSync));
}

export function systemLimit(): number {
  return controlGroupLimit(readFileSync);
}
