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
  return withNested(used);
}

/** Adds the messages that occur within the given ones. */
function withNested(names: Set<string>): Set<string> {
  for (const name of names) {
    for (const { type } of MESSAGE_FIELDS[name]!) {
      if (type.startsWith("message:")) names.add(type.slice("message:".length));
    }
  }
  return names;
}

/** Messages that the client also reads as protobuf. The fields of all others are numbered by position, which is wrong. */
export const NUMBERED_MESSAGES: ReadonlySet<string> = withNested(new Set(["TxnResponse"]));

/** Leaves out the numbers that follow from the position of a field, and those that the client never uses. */
function packFields(name: string): string {
  const rows = MESSAGE_FIELDS[name]!.map((row, at) => ({
    ...row,
    number: NUMBERED_MESSAGES.has(name) && row.number !== at + 1 && row.number,
  }));
  return packRows(rows, ["name", "type"]);
}

/** Writes each message as NAME/FIELDS, but a request and its response as NAME/FIELDS/FIELDS, without the header. */
function packMessages(names: Set<string>): string {
  const packed: string[] = [];
  for (const name of names) {
    const response = name.replace(/Request$/, "Response");
    if (response !== name && names.delete(response)) {
      const fields = packFields(response).replace(/^header message:ResponseHeader,?/, "");
      packed.push(`${name.replace(/Request$/, "")}/${packFields(name)}/${fields}`);
    } else packed.push(`${name}/${packFields(name)}`);
  }
  return packed.join(";");
}

/** Reverses `packMessages`. The text of this function goes into the bundle. */
function unpackMessages(text: string): Record<string, object[]> {
  const messages: Record<string, object[]> = {};
  const add = (name: string, fields: string) => {
    messages[name] = unpackRows(fields, ["name", "type"]).map((row, at) => ({
      number: at + 1,
      ...row,
    }));
  };
  for (const message of text.split(";")) {
    const [name, fields, response] = message.split("/") as [string, string, string?];
    if (response === undefined) add(name, fields);
    else {
      add(`${name}Request`, fields);
      add(`${name}Response`, `header message:ResponseHeader,${response}`);
    }
  }
  return messages;
}

/**
 * Writes rows as text, which compresses better than object literals. The first columns go without their names. Flags
 * that are false are left out.
 */
function packRows(rows: readonly object[], columns: readonly string[]): string {
  const cellsOf = (row: Record<string, unknown>) => [
    ...columns.map((name) => row[name]),
    ...Object.entries(row)
      .filter(([name, value]) => value !== false && !columns.includes(name))
      .map(([name, value]) => (value === true ? name : `${name}=${value}`)),
  ];
  return rows.map((row) => cellsOf({ ...row }).join(" ")).join();
}

/** Reverses `packRows`. The text of this function goes into the bundle. */
function unpackRows(text: string, columns: readonly string[]): object[] {
  return (text.match(/[^,]+/g) ?? []).map((row) =>
    Object.fromEntries(
      row.split(" ").map((cell, at) => {
        const [name, value = true] = cell.split("=");
        return columns[at] ? [columns[at], cell] : [name, value];
      }),
    ),
  );
}

/** Returns the names that most RPCs derive from their path. The text of this function goes into the bundle. */
function usualNames(path: string): Record<string, unknown> {
  const [, , service, name] = path.split(/[./]/) as [string, string, string, string];
  const type = name.replace(/^(User|Role)/, "Auth$1");
  const action = name.replace(/^(Lease|Auth(?=[A-Z]))/, "").replace(/^(User|Role|Member)/, "$1/");
  return {
    handlerKey: name[0]!.toLowerCase() + name.slice(1),
    requestType: `${type}Request`,
    responseType: `${type}Response`,
    route: `/v3/${service}/${action}`.toLowerCase(),
  };
}

export const SMALL_TABLES: BunPlugin = {
  name: "small tables",
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]generated[\\/]tables\.ts$/ }, () => {
      const contents =
        'import { unpackRows } from "./rpcs.ts";\n' +
        `export const MESSAGE_FIELDS = (${unpackMessages})("${packMessages(usedMessages())}");\n` +
        `export const ENUM_VALUES = ${JSON.stringify(ENUM_VALUES)};\n`;
      return { contents, loader: "js" };
    });
    onLoad({ filter: /[\\/]generated[\\/]rpcs\.ts$/ }, () => {
      const rows = RPCS.map((rpc) => {
        const usual = usualNames(rpc.path);
        return Object.fromEntries(
          Object.entries({ ...rpc, route: routeOf(rpc.path) ?? "" }).filter(
            ([key, value]) => usual[key] !== value,
          ),
        );
      });
      const complete = `(row) => Object.assign((${usualNames})(row.path), row)`;
      const contents =
        `export const unpackRows = ${unpackRows};\n` +
        `export const RPCS = unpackRows("${packRows(rows, ["path"])}", ["path"]).map(${complete});\n`;
      return { contents, loader: "js" };
    });
    onLoad({ filter: /[\\/]json[\\/]routes\.ts$/ }, () => {
      const contents =
        'import { RPCS } from "../generated/rpcs.ts";\n' +
        "export const ROUTES = RPCS.flatMap(({ route, path }) => route ? [[route, path]] : []);\n";
      return { contents, loader: "js" };
    });
  },
};
