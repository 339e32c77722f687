/** Describes the store of a command, so that the commands in its advice reach that store from any shell. */

import { resolve } from "node:path";
import {
  bucketVariables,
  type CommandTarget,
  PRINTED_COMMAND,
  printedCommand,
} from "../../base/printed-command.ts";
import { memberEndpoint } from "../archive/member-endpoint.ts";
import type { FlagSet } from "../args/index.ts";
import type { ControlContext } from "./context.ts";
import { variableName } from "./environment-flags.ts";
import { DIRECTORY } from "./store-endpoint.ts";

const FILE_FLAGS = ["cacert", "cert", "key"];
/** These commands work on the files of a member, or name their endpoints themselves. */
const HAS_TARGET = / --(?:data-dir|endpoints)\b/;

/** `endpoints` replace those of the command, if the advice concerns only some of them. */
export function commandTargetOf(
  { environment }: Pick<ControlContext, "environment">,
  flags: FlagSet,
  endpoints?: readonly string[],
): CommandTarget {
  const login: Record<string, string> = {};
  for (const name of [...FILE_FLAGS, "user"]) {
    // As in etcdctl, a flag is an error if its variable is set too.
    const value = environment[variableName(name)] ? "" : flags.text(name);
    if (value !== "") login[name] = name === "user" ? value.split(":")[0]! : resolve(value);
  }
  const domain = flags.text("discovery-srv");
  if (domain !== "" && endpoints === undefined) {
    const ETCDCTL_DISCOVERY_SRV_NAME = flags.text("discovery-srv-name");
    const variables = { ETCDCTL_DISCOVERY_SRV: domain, ETCDCTL_DISCOVERY_SRV_NAME };
    return { variables, flags: login };
  }
  const address = (endpoints ?? flags.list("endpoints")).toSorted().join();
  if (!DIRECTORY.test(address)) {
    const ETCD_ARCHIVE_ENDPOINT = memberEndpoint(address, environment);
    const service = bucketVariables(address, { ...environment, ETCD_ARCHIVE_ENDPOINT });
    // The address of another archive would turn that endpoint off.
    const variables = { ETCD_ARCHIVE: service.ETCD_ARCHIVE_ENDPOINT ? "" : undefined, ...service };
    return { variables, flags: { endpoints: address, ...login } };
  }
  // A closed directory does not know its archive.
  const { ETCD_ARCHIVE, ETCD_ARCHIVE_KEY_FILE } = environment;
  const variables = {
    ETCD_ARCHIVE: ETCD_ARCHIVE || undefined,
    ETCD_ARCHIVE_KEY_FILE: ETCD_ARCHIVE_KEY_FILE ? resolve(ETCD_ARCHIVE_KEY_FILE) : undefined,
    ...bucketVariables(ETCD_ARCHIVE ?? "", environment),
  };
  return { variables, flags: { endpoints: resolve(address), ...login } };
}

/** Completes each command of `cairn ctl` in a piece of advice, and fills in a member's placeholder for endpoints. */
export function adviceFor(target: CommandTarget, advice: string): string {
  return advice.replace(new RegExp(PRINTED_COMMAND, "g"), (found) => {
    const command = found.replace(/ --endpoints URLS$/, "");
    const isComplete = !command.startsWith("cairn ctl ") || HAS_TARGET.test(command);
    return isComplete ? found : printedCommand(command, target);
  });
}
