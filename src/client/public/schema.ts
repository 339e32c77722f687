/** Validates JSON values with any library that implements version 1 of Standard Schema (standardschema.dev). */
import { reject } from "./arguments.ts";
import { type SchemaIssue, ValidationError } from "./errors.ts";

/**
 * A schema of zod, Valibot, ArkType or any other library that implements Standard Schema.
 *
 * @example
 * const Config = z.object({ level: z.number() });
 * const { level } = entry.json(Config);
 */
export interface Schema<Output = unknown> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly output: Output } | undefined;
  };
}

type Validation<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

interface ZodPayload {
  readonly value: unknown;
  readonly issues: readonly unknown[];
}

interface ZodSchema<Output> {
  /** Present since zod 4. */
  readonly _zod?: {
    run?(payload: ZodPayload, context: { async: true }): ZodPayload | Promise<ZodPayload>;
  };
  safeParseAsync(
    value: unknown,
  ): Promise<{ data: Output; error?: { issues: readonly SchemaIssue[] } }>;
}

/** Returns the schema's output for a JSON text. `subject` names the value in an error message. */
export function parseSync<Output>(schema: Schema<Output>, text: string, subject: string): Output {
  const result = validate(schema, text);
  if (!("then" in result)) return outputOf(result, subject);
  // The caller gets the error below, so a failure of the validation must not become an unhandled rejection.
  result.then(undefined, () => {});
  // If a transformation throws, zod's standard function tries again asynchronously, which hides the error.
  try {
    Promise.resolve(validate(schema, text, true)).catch(() => {});
  } catch (cause) {
    const message = `a transformation or refinement of the schema threw for ${subject}: ${cause}`;
    throw new TypeError(message, { cause });
  }
  const doubt = "_zod" in schema ? "" : ", or one of its transformations threw";
  throw new TypeError(
    `this schema validates asynchronously, which only kv.put and entry.jsonAsync support${doubt}`,
  );
}

/** Like `parseSync`, but also for a schema that validates asynchronously. */
export async function parseAsync<Output>(
  schema: Schema<Output>,
  text: string,
  subject: string,
): Promise<Output> {
  return outputOf(await validate(schema, text, true), subject);
}

/** Returns `result` if the text matches the schema. It waits only if the schema does. */
export function ifValid<Result>(
  schema: Schema,
  text: string,
  result: Result,
): Result | Promise<Result> {
  return andThen(validate(schema, text, true), (validation) => {
    outputOf(validation, "the value");
    return result;
  });
}

function andThen<Input extends object, Output>(
  input: Input | Promise<Input>,
  next: (input: Input) => Output | Promise<Output>,
): Output | Promise<Output> {
  return "then" in input ? Promise.resolve(input).then(next) : next(input);
}

function validate<Output>(
  schema: Schema<Output>,
  text: string,
  mayWait: boolean = false,
): Validation<Output> | Promise<Validation<Output>> {
  const standard = schema?.["~standard"];
  if (standard?.version !== 1 || typeof standard.validate !== "function") {
    reject("a schema", "a Standard Schema of version 1, such as z.object(…)", schema);
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { issues: [{ message: "it is not valid JSON" }] };
  }
  // zod's standard function first tries without waiting, and leaves the rejection of a refinement unhandled.
  const zod = schema as Partial<ZodSchema<Output>>;
  if (!mayWait || typeof zod.safeParseAsync !== "function") return standard.validate(value);
  const parse = (): Promise<Validation<Output>> =>
    zod.safeParseAsync!(JSON.parse(text)).then(({ data, error }) => error ?? { value: data });
  // Unlike safeParseAsync, this function waits only if it must. Its issues have no messages yet.
  const run = zod._zod?.run?.({ value, issues: [] }, { async: true });
  if (run === undefined) return parse();
  return andThen(run, (each) =>
    each.issues.length > 0 ? parse() : { value: each.value as Output },
  );
}

const ISSUES_IN_MESSAGE_MAX = 3;

function outputOf<Output>(result: Validation<Output>, subject: string): Output {
  if (!result.issues) return result.value;
  // Some libraries use a subclass of Array.
  const issues = Array.from(result.issues);
  const texts = issues.slice(0, ISSUES_IN_MESSAGE_MAX).map(issueText);
  if (issues.length > texts.length) texts.push(`and ${issues.length - texts.length} more`);
  throw new ValidationError(`${subject} does not match its schema: ${texts.join("; ")}`, issues);
}

function issueText({ message, path = [] }: SchemaIssue): string {
  const names = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
  return names.length === 0 ? message : `${names.join(".")}: ${message}`;
}
