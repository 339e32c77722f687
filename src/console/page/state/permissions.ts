/** Decides which buttons, tabs and hints the page offers. The member still checks every request. */
import type { MemberStatus } from "../../../api/answers/index.ts";
import type { Fields } from "./address.ts";
import { type KeyName, nameOfJson } from "./key-name.ts";
import { covers, overlaps, spanOfName } from "./key-ranges.ts";
import { useSession } from "./session.ts";
import { connection, useConnection } from "./status.ts";

/**
 * "read" and "write" concern all keys of a range, while "browse" and "create" concern any of them. "change" needs both
 * permissions, because a conditional write also reads. "monitor" is for the load report.
 */
type Action = "browse" | "read" | "create" | "write" | "change" | "administer" | "monitor";

/** Returns false if an action on a key or prefix must fail. The default is all keys. */
export type May = (action: Action, name?: KeyName, isPrefix?: boolean) => boolean;

export function isReadOnly(): boolean {
  // The member may have restarted with another mode since it served the page.
  const latest = connection().status?.isConsoleWritable;
  return !(latest ?? document.documentElement.dataset.console === "write");
}

export function useMay(): May {
  const { status } = useConnection();
  const { login } = useSession();
  const may: May = (action, name = "", isPrefix = name === "") => {
    // A member that is starting calls nobody root, and explains that in response to the request.
    if (action === "administer") return status?.isRoot || (!status?.user && login === null);
    if (action === "monitor") return may("administer") && !status?.isLoadHidden;
    if (action === "change") return may("read", name, isPrefix) && may("write", name, isPrefix);
    const kind = action === "browse" || action === "read" ? "read" : "write";
    if (kind === "write" && isReadOnly()) return false;
    const reaches = action === kind ? covers : overlaps;
    const span = spanOfName(name, isPrefix);
    return status?.permissions?.some((each) => each[kind] && reaches(each, span)) ?? true;
  };
  return may;
}

/** Returns the prefixes that a user without the root role may read. */
export function ownPrefixes(status: MemberStatus | undefined): KeyName[] {
  return (status?.permissions ?? []).flatMap(({ read, prefix }) =>
    read && prefix !== undefined ? [nameOfJson(prefix)] : [],
  );
}

/** Returns the fields of the address at which a user starts to browse keys. */
export function ownStart(status: MemberStatus | undefined): Fields {
  return status?.permissions?.length === 1 ? { prefix: ownPrefixes(status)[0] } : {};
}
