/** Form of the answer of /access. */
import * as z from "zod/mini";
import { textOrBytes } from "./keys.ts";

const names = z.array(z.string());

export const permission = z.strictObject({
  read: z.boolean(),
  write: z.boolean(),
  key: z.optional(textOrBytes),
  prefix: z
    .optional(textOrBytes)
    .check(z.describe("The permission covers all keys with this prefix.")),
  from: z.optional(textOrBytes).check(z.describe("First key of the range.")),
  to: z.optional(textOrBytes).check(z.describe("End of the range (exclusive).")),
});

export type ShownPermission = z.output<typeof permission>;

export const accessOverview = z.strictObject({
  isEnabled: z.boolean().check(z.describe("Whether authentication is enabled.")),
  users: z.array(z.strictObject({ name: z.string(), roles: names })),
  roles: z.array(
    z.strictObject({
      name: z.string(),
      permissions: z.array(permission),
    }),
  ),
});

export type AccessOverview = z.output<typeof accessOverview>;
