/** The last lines of a start in a terminal or by `npm start`, for somebody who tries it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../base/shell-word.ts";
import type { Config } from "../../member/settings/index.ts";

/** Addresses that mean every address of the machine. */
const ANY_ADDRESS = /^(\w+:\/\/)(?:0\.0\.0\.0|\[::\])(?=:)/;
const ETCD_PROGRAM = /(^|\/)etcd$/;
const DEFAULT_URL = /^http:\/\/(?:localhost|127\.0\.0\.1):2379$/;

/**
 * Returns whether plain text may follow the log on a terminal. Containers often have a terminal too,
 * and programs that read their output expect only JSON, or only what etcd prints.
 */
export function allowsHints(config: Pick<Config, "log-format">, program: string): boolean {
  return config["log-format"] === "console" && !ETCD_PROGRAM.test(program);
}

/** Returns whether this is the `start` script of cairn's repository, which would otherwise print nothing. */
export function isNpmStart(environment: Readonly<Record<string, string | undefined>>): boolean {
  return environment.npm_lifecycle_event === "start" && environment.npm_package_name === "cairn-kv";
}

/** Says where the member listens, how to stop it, and what to try next. */
export function greetingOf(
  config: Pick<Config, "listen-client-urls" | "console" | "enable-grpc-gateway">,
  program: string,
  environment: Readonly<Record<string, string | undefined>>,
): string {
  const [first = ""] = config["listen-client-urls"];
  const url = first.replace(ANY_ADDRESS, "$1127.0.0.1");
  const endpoints = DEFAULT_URL.test(url) ? "" : ` --endpoints=${url}`;
  const command = `${clientOf(program, environment)}${endpoints} put greeting hello`;
  const listens = `cairn listens on ${url}. Press Ctrl-C to stop it.\n`;
  // Over TLS both would need certificates, which only the user knows.
  if (!url.startsWith("http://")) return listens;
  const hasConsole = config.console !== "off" && config["enable-grpc-gateway"];
  const look = hasConsole ? `In a browser: ${url}/console\n` : "";
  return `${listens}${look}In another terminal: ${command}\n`;
}

const DEFAULT_URLS = "http://localhost:2379,http://localhost:2380";
const OTHER_PORTS =
  "--listen-client-urls=http://localhost:12379 --advertise-client-urls=http://localhost:12379 " +
  "--listen-peer-urls=http://localhost:12380";

/** Says how to start beside an etcd that has the same ports; "" for other problems. */
export function otherPortsOf(
  config: Pick<Config, "listen-client-urls" | "listen-peer-urls">,
  problem: string,
  environment: Readonly<Record<string, string | undefined>>,
): string {
  const urls = [...config["listen-client-urls"], ...config["listen-peer-urls"]].join();
  if (!problem.includes("address already in use") || urls !== DEFAULT_URLS) return "";
  const scripts = packageScriptsOf(environment);
  const how = scripts === null ? ", add:" : `: ${scripts.start}`;
  return (
    "These ports are in use by another program, possibly etcd. To " +
    `use different ports${how} ${OTHER_PORTS}\n`
  );
}

/** Returns the command for clients that belongs to the one that started the member. */
function clientOf(
  program: string,
  environment: Readonly<Record<string, string | undefined>>,
): string {
  return packageScriptsOf(environment)?.ctl ?? `${program} ctl`;
}

/** Returns the commands of the package manager whose `start` script runs this member, or null if there is none. */
function packageScriptsOf(
  environment: Readonly<Record<string, string | undefined>>,
): { start: string; ctl: string } | null {
  if (environment.npm_lifecycle_event !== "start") return null;
  return environment.npm_config_user_agent?.startsWith("bun/")
    ? { start: "bun start", ctl: "bun run --silent ctl" }
    : { start: "npm start --", ctl: "npm run --silent ctl --" };
}

/** Returns the name that starts this program in another terminal. The command of an npm package is not on its PATH. */
export function commandOf(program: string, executablePath: string): string {
  const at = executablePath.indexOf("/node_modules/");
  const link = join(executablePath.slice(0, at + 1), "node_modules/.bin/cairn");
  return at >= 0 && existsSync(link) ? shellWord(link) : program;
}
