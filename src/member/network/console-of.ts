/** Decides who gets the console, from --console and the addresses of the member. */
import { printedCommand, UNKNOWN_ENDPOINTS } from "../../base/printed-command.ts";
import type { ConsoleOptions } from "../../http/index.ts";
import type { Config } from "../settings/flag-table.ts";
import { isSecureUrl, parseFlagUrl } from "../settings/urls.ts";

const LOOPBACK = /^(?:localhost|127\..*|::1)$/;

export function consoleOf(
  config: Config,
  isAuthEnabled: () => boolean,
): Pick<ConsoleOptions, "mayWrite" | "whyOff"> {
  const urls = [...config["listen-client-urls"], ...config["listen-client-http-urls"]];
  const open = urls.find(
    (url) => !isLocal(url) && !(config["client-cert-auth"] && isSecureUrl(url)),
  );
  const whyOff = () => {
    if (config.console === "off") return ["This member was started with --console=off."];
    if (config.console !== "auto" || open === undefined || isAuthEnabled()) return null;
    return [
      `This member listens on ${open} without authentication, so the ` +
        "console would show all keys to anyone on that network.",
      `To enable the console, enable authentication (${printedCommand("cairn ctl auth enable", UNKNOWN_ENDPOINTS)}), ` +
        "require client certificates (--client-cert-auth), or start the member " +
        "with --console=read to allow anyone to view the keys.",
    ];
  };
  return { mayWrite: config.console === "write", whyOff };
}

/** Returns true if only this machine can reach the address. */
export function isLocal(text: string): boolean {
  const url = parseFlagUrl(text);
  return !("failure" in url) && (url.scheme.startsWith("unix") || LOOPBACK.test(url.host));
}
