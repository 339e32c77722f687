/** Runs a command that changes users or roles: one call, then a confirmation. */
import { METHODS } from "../../api/index.ts";
import type { CallOptions, Client } from "../../client/index.ts";
import type { FlagSet } from "../args/index.ts";
import type { ControlContext } from "./context.ts";
import type { Result } from "./printers/printer.ts";
import { type SessionOptions, withSession } from "./session.ts";

type Auth = Client["auth"];
type AuthCall = (request: unknown, options: CallOptions) => Promise<Result["response"]>;

/** `text` confirms the change in the format for people. */
export async function runAuthChange<Name extends keyof Auth>(
  context: ControlContext,
  flags: FlagSet,
  name: Name,
  request: NonNullable<Parameters<Auth[Name]>[0]>,
  text: Result["text"],
  options: SessionOptions = {},
): Promise<void> {
  const { responseType: type } = METHODS.find(({ handlerKey }) => handlerKey === name)!;
  await withSession(
    context,
    flags,
    async ({ client, printer, bounded }) => {
      const calls = client.auth as unknown as Record<Name, AuthCall>;
      const response = await calls[name](request, bounded);
      context.io.stdout.write(printer.result({ type, response, text, fields: "" }));
    },
    options,
  );
}
