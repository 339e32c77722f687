/** Definitions with which a compiled executable starts itself again, as a member or as a command. */
import { CAIRN_VERSION } from "./version.ts";

/** Path prefix of files inside of an executable that Bun has compiled. */
export const EMBEDDED_PATH = /^(\/\$bunfs|[A-Z]:[/\\]~BUN)[/\\]/;

/** On Linux, this is the running executable even after a deployment has replaced its file. */
export const OWN_EXECUTABLE = "/proc/self/exe";

/** Variables that this process needs to start itself again, and that no other child may inherit. */
export const selfStartEnvironment: Record<string, string | undefined> = {};

/** Names the global symbol of the function that returns the path of the member's script in a compiled application. */
export function memberScriptKey(): string {
  return `cairn-kv.member-script.${CAIRN_VERSION}`;
}
