/** Answers about keys. */
import * as z from "zod/mini";

/** Form of keys and values in JSON. */
export const textOrBytes = z.union(
  [z.string(), z.strictObject({ base64: z.base64() })],
  "must be a string or {base64}",
);

/** A text, or its bytes in base64. */
export type JsonBytes = z.output<typeof textOrBytes>;

const expiresAt = z
  .optional(z.iso.datetime())
  .check(z.describe("Last deadline that this version had, if it has a time to live."));
const ttlMs = z
  .optional(z.int())
  .check(
    z.describe(
      "Time to live in milliseconds. It is omitted if an earlier release did not record the deadline.",
    ),
  );

/** Form of a key in answers. */
export const entry = z.strictObject({
  key: textOrBytes,
  value: textOrBytes,
  revision: z.int(),
  created: z.int(),
  version: z.int(),
  lease: z.optional(z.string()),
  expiresAt,
  ttlMs,
});

export const treePage = z.strictObject({
  revision: z
    .optional(z.int())
    .check(
      z.describe(
        "Omitted if the user may read only some of the keys. The page then lists only the readable keys.",
      ),
    ),
  count: z.int().check(z.describe("Total number of keys under the requested prefix.")),
  next: z.optional(z.string()).check(z.describe("Path of the next page.")),
  entries: z.array(
    z.strictObject({
      name: textOrBytes.check(z.describe("A key, or a prefix including its trailing separator.")),
      count: z.int().check(z.describe("Number of keys in this entry.")),
      bytes: z
        .optional(z.int())
        .check(
          z.describe("Current size of the keys and values; an estimate if there are many keys."),
        ),
      isKey: z.boolean().check(z.describe("Whether a key with exactly this name exists.")),
    }),
  ),
});

export type TreePage = z.output<typeof treePage>;

/** Form of an answer to `?history`. */
export const history = z.strictObject({
  compacted: z
    .int()
    .check(
      z.describe(
        "Compaction revision, or 0 if there is none. Compaction keeps only " +
          "the last change that was made to the key before that revision.",
      ),
    ),
  entries: z.array(
    z.strictObject({
      revision: z.int(),
      time: z.optional(z.iso.datetime()),
      type: z.enum(["put", "delete"]),
      value: z.optional(textOrBytes),
      bytes: z.optional(z.int()).check(z.describe("Size of the value.")),
      writer: z
        .optional(z.string())
        .check(z.describe("For a Kubernetes object, the field manager that made this change.")),
      lease: z.optional(z.string()),
      expiresAt,
      ttlMs,
      version: z.int(),
    }),
  ),
  next: z.optional(z.string()),
});

export type History = z.output<typeof history>;

export const VALUE_FORMS = ["kubernetes", "json", "text", "hex"] as const;

export const decodedValue = z.strictObject({
  revision: z.int(),
  created: z.int(),
  version: z.int(),
  lease: z.optional(z.string()),
  expiresAt,
  ttlMs,
  type: z.enum(VALUE_FORMS),
  types: z
    .array(z.enum(VALUE_FORMS))
    .check(z.describe("Formats in which this value can be decoded.")),
  text: z.string(),
  bytes: z.int().check(z.describe("Size of the stored value.")),
  isPart: z
    .boolean()
    .check(z.describe("Whether the text is truncated. Add `whole` to the request to get more.")),
  managers: z
    .array(
      z.strictObject({
        name: z.string(),
        operation: z.string(),
        time: z.nullable(z.string()),
        subresource: z.string(),
      }),
    )
    .check(z.describe("Field managers of a Kubernetes object, most recent first.")),
});

export type DecodedValue = z.output<typeof decodedValue>;
