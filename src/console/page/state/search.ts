import type { Fields } from "./address.ts";
import { queryField } from "./key-name.ts";

/** Returns the fields of an address that describe a search. */
export function searchOf({ find, in: scope, "ignore-case": ignoreCase }: Fields): Fields {
  return { find, in: scope, "ignore-case": ignoreCase };
}

/** Returns the path that lists the matches of a search. */
export function searchPath(search: Fields, limit: number): string {
  const parameter = search.in === "values" ? "search" : "contains";
  const ignoreCase = search["ignore-case"] === undefined ? "" : "&ignore-case";
  return `/kv/?list${queryField(parameter, search.find)}${ignoreCase}&limit=${limit}`;
}
