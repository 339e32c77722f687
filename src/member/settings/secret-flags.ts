/** Flags whose values may have a password. No log and no page shows them. */
const SECRETS: ReadonlySet<string> = new Set([
  "discovery-user",
  "discovery-password",
  "discovery-auth-token",
  "archive-key-command",
]);

export function shownValue<Value>(name: string, value: Value): Value | "***" {
  return SECRETS.has(name) && value !== "" ? "***" : value;
}
