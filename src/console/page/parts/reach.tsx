import type { ShownPermission } from "../../../api/answers/index.ts";
import { nameOfJson, textOfName } from "../state/key-name.ts";
import { useMay } from "../state/permissions.ts";
import { KeyLink, NameText } from "./key-link.tsx";

/** Returns the bounds of a permission, for a search. */
export function permissionText({ key, prefix, from, to }: ShownPermission): string {
  return [key ?? prefix ?? from!, to ?? ""].map((each) => textOfName(nameOfJson(each))).join(" ");
}

export function accessText({ read, write }: Pick<ShownPermission, "read" | "write">): string {
  return [read && "read", write && "write"].filter(Boolean).join(" and ");
}

/** Says exactly which keys a permission covers. */
export function Reach({ permission }: { readonly permission: ShownPermission }) {
  const { key, prefix, from, to } = permission;
  const access = accessText(permission);
  const may = useMay();
  if (prefix === "") return <>{access} all keys</>;
  if (from === undefined) {
    const isPrefix = prefix !== undefined;
    const name = nameOfJson(prefix ?? key!);
    return (
      <>
        {access} {isPrefix ? "keys under" : "the key"}{" "}
        {may("browse", name, isPrefix) ? (
          <KeyLink name={name} isPrefix={isPrefix} />
        ) : (
          <NameText name={name} />
        )}
      </>
    );
  }
  return (
    <>
      {access} all keys from <NameText name={nameOfJson(from)} />{" "}
      {to === undefined ? "on" : "up to, but excluding, "}
      {to !== undefined && <NameText name={nameOfJson(to)} />}
    </>
  );
}
