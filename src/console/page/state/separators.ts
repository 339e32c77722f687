/** Characters at which names are split into prefixes. The browser remembers the choice. */
import { createStore } from "./store.ts";

export const SEPARATOR_CHOICES: readonly string[] = ["/:", "/", ":"];

const STORAGE_KEY = "cairn-separators";

const store = createStore(storedChoice());

function storedChoice(): string {
  try {
    const stored = localStorage.getItem(STORAGE_KEY);
    return SEPARATOR_CHOICES.find((choice) => choice === stored) ?? SEPARATOR_CHOICES[0]!;
  } catch {
    return SEPARATOR_CHOICES[0]!;
  }
}

export function useSeparators(): string {
  return store.use();
}

export function chooseSeparators(separators: string): void {
  store.set(separators);
  localStorage.setItem(STORAGE_KEY, separators);
}
