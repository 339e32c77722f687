/** The search for keys. The address holds a search in names, but never the text that is searched for in values. */
import { addressOf, type Fields, goTo } from "./address.ts";
import { queryField } from "./key-name.ts";
import { createStore } from "./store.ts";

const searchedValue = createStore<string | undefined>(undefined);

/** Returns the fields of an address that describe a search. */
export function searchOf({ find, in: scope, "ignore-case": ignoreCase }: Fields): Fields {
  return { find, in: scope, "ignore-case": ignoreCase };
}

/** Returns the fields of an address, with the text of a search in values. */
export function useWithSearch(fields: Fields): Fields {
  const value = searchedValue.use();
  return fields.in === "values" ? { ...fields, find: fields.find ?? value } : fields;
}

/** Shows the first page of a search. */
export function goToSearch(fields: Fields, isRefinement: boolean): void {
  const isInValues = fields.in === "values";
  if (isInValues) searchedValue.set(fields.find);
  const find = isInValues ? undefined : fields.find;
  goTo(addressOf("keys", { ...fields, find, matches: undefined }), isRefinement);
}

/** Returns the path that lists the matches of a search. */
export function searchPath(search: Fields, limit: number): string {
  const parameter = search.in === "values" ? "search" : "contains";
  const ignoreCase = search["ignore-case"] === undefined ? "" : "&ignore-case";
  return `/kv/?list=json&keys${queryField(parameter, search.find)}${ignoreCase}&limit=${limit}`;
}
