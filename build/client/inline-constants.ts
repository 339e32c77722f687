/** Puts numbers in the place of their names in the fetch build of the client, because minifiers keep such variables. */
import { GrpcCode } from "../../src/api/errors.ts";
import { ENUM_VALUES } from "../../src/api/generated/tables.ts";

/** The bundler gives every top-level variable a name of its own, and these never change. */
const DECLARATION = /^var ([A-Z\d]+_[A-Z\d_]+) = (\d[\de.* ]*);\n/gm;

const MEMBERS = {
  ...ENUM_VALUES,
  GrpcCode,
  Number: { POSITIVE_INFINITY: "1 / 0", NEGATIVE_INFINITY: "-1 / 0" },
};

export function inlineConstants(bundle: string): string {
  const values = new Map<string, string | number>();
  for (const [owner, members] of Object.entries(MEMBERS)) {
    for (const [name, value] of Object.entries(members)) values.set(`${owner}.${name}`, value);
  }
  const code = bundle.replace(DECLARATION, (_, name: string, value: string) => {
    values.set(name, value);
    return "";
  });
  const owner = `(?:${Object.keys(MEMBERS).join("|")})\\.`;
  return code.replace(new RegExp(`(?<![\\w."#])(?:${owner})?\\w+`, "g"), (name) =>
    values.has(name) ? `(/* ${name} */ ${values.get(name)})` : name,
  );
}
