/** Reads the parts of a request. What is wrong with them is told in words. */
import type * as z from "zod/mini";
import { JsonTextError, parseJson } from "../../api/json/index.ts";
import type { Steps } from "../../base/budget.ts";
import { latin1Bytes, latin1Text, utf8Text } from "../../base/bytes.ts";
import { Refusal } from "./answers.ts";
import { bytesOfUrl } from "./names.ts";

/** Maximum number of parameters of a request. No operation has half as many. */
const PARAMETERS_MAX = 64;

interface Named {
  readonly name: Uint8Array;
  readonly query: Record<string, string>;
}

/** Returns the bytes that stand for `{name}` in the path, or in a parameter where the path has none. */
export function namedIn(target: string, path: string): Named {
  const query = queryOf(target);
  const at = path.indexOf("{name}");
  if (at < 0) return { name: new Uint8Array(0), query };
  const inPath = decoded(target.split("?", 1)[0]!.slice(at));
  if (query.name === undefined) return { name: inPath, query };
  if (inPath.length > 0)
    throw new Refusal(400, "the path has a name already, so ?name is too much");
  const { name, ...others } = query;
  return { name: latin1Bytes(name), query: others };
}

/** Returns the parameters with a character for each byte. Keys among them may be no text. */
function queryOf(target: string): Record<string, string> {
  const start = target.indexOf("?");
  const fields: Record<string, string> = {};
  if (start < 0) return fields;
  const given = target.slice(start + 1).split("&", PARAMETERS_MAX + 1);
  if (given.length > PARAMETERS_MAX) throw new Refusal(400, "the request has too many parameters");
  for (const field of given) {
    const [name, value] = field.replaceAll("+", " ").split(/=(.*)/s);
    if (name !== "") fields[name!] = latin1Text(decoded(value ?? ""));
  }
  return fields;
}

function decoded(text: string): Uint8Array {
  const bytes = bytesOfUrl(text);
  if (bytes === null) throw new Refusal(400, "a percent sign in a URL is written %25");
  return bytes;
}

/** Parses a body. `count` is called for each item in it, and throws if there are too many. */
export function* jsonOf(body: Uint8Array, count: Parameters<typeof parseJson>[1]): Steps<unknown> {
  try {
    return yield* parseJson(utf8Text(body), count);
  } catch (error) {
    if (!(error instanceof JsonTextError)) throw error;
    throw new Refusal(400, `the body is no JSON: ${error.message}`);
  }
}

/** `place` is the path of `given` within the body. */
export function checked<Type extends z.ZodMiniType>(
  type: Type,
  given: unknown,
  place: readonly (string | number)[] = [],
): z.output<Type> {
  const result = type.safeParse(given);
  if (result.success) return result.data;
  const issue = result.error.issues[0]!;
  let { message } = issue;
  if (issue.code === "unrecognized_keys")
    message = `there is no parameter ${issue.keys.join(", ")}`;
  if (issue.code === "invalid_type") message = `needs a value of type ${issue.expected}`;
  const path = [...place, ...issue.path];
  throw new Refusal(400, path.length === 0 ? message : `${path.join(".")}: ${message}`);
}
