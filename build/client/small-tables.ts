/** Shrinks the generated tables for the fetch build of the client, in which they are the largest part. */
import type { BunPlugin } from "bun";
import { RPCS } from "../../src/api/generated/rpcs.ts";
import { ENUM_VALUES, MESSAGE_FIELDS } from "../../src/api/generated/tables.ts";
import { ROUTES } from "../../src/api/json/routes.ts";

/** The client uses only the first route of each method. */
function routeOf(path: string): string | undefined {
  return ROUTES.find((row) => row[1] === path)?.[0];
}

/** Returns the messages that the client can meet. It checks every request, but only a route has a response. */
function usedMessages(): Set<string> {
  const used = new Set(RPCS.map(({ requestType }) => requestType));
  for (const { path, responseType } of RPCS) if (routeOf(path)) used.add(responseType);
  for (const name of used) {
    for (const { type } of MESSAGE_FIELDS[name]!) {
      if (type.startsWith("message:")) used.add(type.slice("message:".length));
    }
  }
  return used;
}

/** Leaves out flags that are false, and protobuf's field numbers, because JSON names its fields. */
function literal(table: object): string {
  return JSON.stringify(table, (key, value) =>
    value === false || key === "number" ? undefined : value,
  );
}

/** Returns the names that most RPCs derive from their path. The text of this function goes into the bundle. */
function usualNames(path: string): Record<string, unknown> {
  const name = path.split("/")[2]!;
  const handlerKey = name[0]!.toLowerCase() + name.slice(1);
  return { handlerKey, requestType: `${name}Request`, responseType: `${name}Response` };
}

export const SMALL_TABLES: BunPlugin = {
  name: "small tables",
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]generated[\\/]tables\.ts$/ }, () => {
      const used = usedMessages();
      const messages = Object.entries(MESSAGE_FIELDS).filter(([name]) => used.has(name));
      const contents =
        `export const MESSAGE_FIELDS = ${literal(Object.fromEntries(messages))};\n` +
        `export const ENUM_VALUES = ${JSON.stringify(ENUM_VALUES)};\n`;
      return { contents, loader: "js" };
    });
    onLoad({ filter: /[\\/]generated[\\/]rpcs\.ts$/ }, () => {
      const rows = RPCS.map((rpc) => {
        const usual = usualNames(rpc.path);
        return Object.fromEntries(
          Object.entries(rpc).filter(([key, value]) => usual[key] !== value),
        );
      });
      const complete = `(row) => Object.assign((${usualNames})(row.path), row)`;
      return { contents: `export const RPCS = ${literal(rows)}.map(${complete});\n`, loader: "js" };
    });
    onLoad({ filter: /[\\/]json[\\/]routes\.ts$/ }, () => {
      // The order of the RPCs tells which route belongs to which.
      const routes = JSON.stringify(RPCS.map(({ path }) => routeOf(path) ?? "").join());
      const contents =
        'import { RPCS } from "../generated/rpcs.ts";\n' +
        `export const ROUTES = ${routes}.split(",").flatMap((route, at) => route ? [[route, RPCS[at].path]] : []);\n`;
      return { contents, loader: "js" };
    });
  },
};
