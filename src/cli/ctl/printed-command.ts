/** Completes the commands that are printed as advice, so that they reach the same store from any shell. */
import { resolve } from "node:path";
import { shellWord } from "../../base/shell-word.ts";
import type { FlagSet } from "../args/index.ts";
import type { ControlContext } from "./context.ts";
import { BUCKET, DIRECTORY } from "./store-endpoint.ts";

/** A closed directory does not know its archive. */
const ARCHIVE_VARIABLES = ["ETCD_ARCHIVE", "ETCD_ARCHIVE_KEY_FILE"];
/** Variables without secrets that decide on which service or account the name of a bucket is looked up. */
const SERVICE_VARIABLES = [
  "ETCD_ARCHIVE_ENDPOINT",
  "AWS_ENDPOINT_URL_S3",
  "AWS_ENDPOINT_URL",
  "AWS_PROFILE",
  "AZURE_STORAGE_ACCOUNT",
  "STORAGE_EMULATOR_HOST",
];

/** Returns a command with all that selects this one's store, because a variable may be set for one command only. */
export function ctlOnSameStore(
  { environment }: ControlContext,
  flags: FlagSet,
  ...args: string[]
): string {
  const endpoints = flags.list("endpoints").join(",");
  const isDirectory = DIRECTORY.test(endpoints);
  const needed = isDirectory ? ARCHIVE_VARIABLES : [];
  const hasBucket = BUCKET.test((isDirectory && environment.ETCD_ARCHIVE) || endpoints);
  const variables = [...needed, ...(hasBucket ? SERVICE_VARIABLES : [])].map(
    (name) => [name, environment[name]] as const,
  );
  // These flags are an error if their variables are set too, whereas --endpoints overrides its own.
  const discovery = [
    ["ETCDCTL_DISCOVERY_SRV", flags.text("discovery-srv")],
    ["ETCDCTL_DISCOVERY_SRV_NAME", flags.text("discovery-srv-name")],
  ] as const;
  const words = [...variables, ...discovery].flatMap(([name, value]) =>
    value ? `${name}=${shellWord(value)}` : [],
  );
  words.push("cairn ctl", ...args);
  if (flags.text("discovery-srv") === "")
    words.push("--endpoints", shellWord(isDirectory ? resolve(endpoints) : endpoints));
  return words.join(" ");
}

/** Completes each command of `cairn ctl` in a text, unless this command has used the default endpoint. */
export function onSameStore(context: ControlContext, flags: FlagSet, text: string): string {
  if (!flags.changed("endpoints") && !flags.changed("discovery-srv")) return text;
  return text.replaceAll(/cairn ctl(?= [a-z])/g, () => ctlOnSameStore(context, flags));
}
