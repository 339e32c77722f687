/** Completes the commands that the page prints, so that they reach this cluster from any shell. */
import { printedCommand } from "../../../base/printed-command.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { ROOT } from "./address.ts";
import { type KeyName, textOfName } from "./key-name.ts";
import { session } from "./session.ts";
import { connection } from "./status.ts";

/** Hosts that are a different machine for each reader. */
const OWN_MACHINE = /^\w+:\/\/(?:localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?\])(?:[:/]|$)|^unix/;
/** The flag --endpoints, or a quoted word in which it has no meaning. */
const ENDPOINTS_OR_QUOTED = /\\'|'[^']*'| --endpoints[= ]/g;

/**
 * Adds the serving member's address to a command of `cairn ctl`, and the user if the page has logged in as root. They
 * are variables, because the command rejects a flag whose variable the shell has exported.
 */
export function runnable(command: string): string {
  const hasEndpoints = command.match(ENDPOINTS_OR_QUOTED)?.some((word) => word.startsWith(" "));
  if (!command.startsWith("cairn ctl ") || hasEndpoints) return command;
  const { status } = connection();
  const user = status?.isRoot ? session().login?.user : undefined;
  const variables = {
    // A domain that the shell has exported would take precedence over the endpoint.
    ETCDCTL_DISCOVERY_SRV: "",
    ETCDCTL_ENDPOINTS: endpointOf(status?.endpoint),
    ETCDCTL_USER: user,
  };
  return printedCommand(command, { variables });
}

/**
 * Behind a tunnel or a container's port, an advertised loopback address would be a store on the reader's own machine.
 * The page's origin then takes its place, unless the page is below a path of a proxy, whose root may be another store.
 */
function endpointOf(advertised: string | undefined): string {
  if (advertised !== undefined && !OWN_MACHINE.test(advertised)) return advertised;
  return ROOT === "" ? location.origin : "URLS";
}

/** Completes a command that a user without the root role hands to root. */
export function runnableByRoot(command: string): string {
  return `ETCDCTL_USER=root ${runnable(command)}`;
}

/** Returns the command that reads a key at a revision, or its history without one. Both also search the archive. */
export function pastCommand(archive: string, name: KeyName, revision?: number): string {
  const verb =
    revision === undefined ? `history --archive ${shellWord(archive)}` : `get --at ${revision}`;
  return `cairn ctl ${verb} ${name.startsWith("-") ? "-- " : ""}${wordOf(name)}`;
}

/** Returns the command that lists the keys that were deleted since a time or revision, and can restore them. */
export function undeleteCommand(prefix: KeyName, at: string | number): string {
  return prefix.startsWith("-")
    ? `cairn ctl undelete --at ${at} --prefix -- ${wordOf(prefix)}`
    : `cairn ctl undelete --prefix ${wordOf(prefix)} --at ${at}`;
}

export function deleteCommand(prefix: KeyName): string {
  return `cairn ctl del --prefix ${prefix.startsWith("-") ? "-- " : ""}${wordOf(prefix)}`;
}

/** `shellWord` has only a placeholder for a name with a leading dash or a control character. */
function wordOf(name: KeyName): string {
  const text = textOfName(name);
  if (!/^-|\p{C}/u.test(text)) return shellWord(text);
  return `$'${name.replaceAll("'", "%27").replaceAll("%", "\\x")}'`;
}
