/** Puts numbers in the place of their names in the fetch build of the client, because minifiers keep such variables. */
import { GrpcCode } from "../../src/api/errors.ts";

/** The bundler gives every top-level variable a name of its own, and these never change. */
const DECLARATION = /^var ([A-Z\d]+_[A-Z\d_]+) = (\d[\de.* ]*);\n/gm;

export function inlineConstants(bundle: string): string {
  const values = new Map<string, string | number>();
  for (const [name, code] of Object.entries(GrpcCode)) values.set(`GrpcCode.${name}`, code);
  const code = bundle.replace(DECLARATION, (_, name: string, value: string) => {
    values.set(name, value);
    return "";
  });
  return code.replace(/(?<![\w."#])(?:GrpcCode\.)?\w+/g, (name) =>
    values.has(name) ? `(/* ${name} */ ${values.get(name)})` : name,
  );
}
