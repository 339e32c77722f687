/** Describes the API for people in OpenAPI 3.1, from the schemas that check its requests. */
import * as z from "zod/mini";
import type { Operation } from "./operation.ts";

const PROBLEM = { $ref: "#/components/schemas/Problem" };
const TEXT: Parameter["schema"] = { type: "string" };
const NAME = "{name}";
const COMMON_ERRORS = {
  400: "The request is invalid.",
  401: "The user is not authenticated.",
  403: "The user, or the site that sent the request, is not permitted.",
  503: "The member cannot serve the request now, for example because it has no leader.",
  default: "Another error.",
};

export interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required: boolean;
  readonly description?: string;
  readonly schema: {
    readonly type?: string;
    readonly enum?: readonly string[];
    readonly examples?: readonly string[];
  };
}

export function openApiOf(operations: readonly Operation[], version: string): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const operation of operations) {
    paths[operation.path] ??= {};
    paths[operation.path]![operation.method.toLowerCase()] = describe(operation);
  }
  for (const operation of operations.filter(({ path }) => path.endsWith(NAME))) {
    const path = operation.path.slice(0, -NAME.length);
    paths[path] ??= {};
    paths[path]![operation.method.toLowerCase()] = describe(operation, NAME_IN_QUERY);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "cairn",
      version,
      description:
        "Keys, values, watches and locks. A name in a path may have any bytes, and slashes as they are. " +
        "Clients and proxies change paths with `.`, `..` or an empty part: there, write /kv/?name=..",
    },
    paths,
    components: {
      schemas: {
        Problem: { type: "object", properties: { error: TEXT }, required: ["error"] },
      },
      securitySchemes: {
        password: { type: "http", scheme: "basic" },
        token: { type: "http", scheme: "bearer" },
      },
    },
    security: [{}, { password: [] }, { token: [] }],
  };
}

const NAME_IN_PATH: Parameter = { name: "name", in: "path", required: true, schema: TEXT };
const NAME_IN_QUERY: Parameter = { name: "name", in: "query", required: false, schema: TEXT };

function describe(operation: Operation, name = NAME_IN_PATH): object {
  const { summary, body, answers } = operation;
  const statuses = Object.entries({ ...COMMON_ERRORS, ...answers });
  const responses = statuses.map(([status, description]) => [
    status,
    { description, content: contentOf(operation, status) },
  ]);
  const content =
    body === "bytes"
      ? { "application/octet-stream": {} }
      : body && { "application/json": { schema: schemaOf(body) } };
  return {
    operationId: idOf(operation) + (name === NAME_IN_QUERY ? "ByQuery" : ""),
    summary,
    parameters: parametersOf(operation, name),
    ...(content && { requestBody: { required: true, content } }),
    responses: Object.fromEntries(responses),
  };
}

/** Returns a name such as getKv. */
function idOf({ method, path }: Operation): string {
  const route = path.split("/")[1]!;
  return method.toLowerCase() + route[0]!.toUpperCase() + route.slice(1);
}

function contentOf({ result, otherTypes = [] }: Operation, status: string): object | undefined {
  if (status === "304") return undefined;
  if (status !== "200") return { "application/json": { schema: PROBLEM } };
  const content: Record<string, object> = {};
  for (const type of otherTypes) content[type] = { schema: TEXT };
  if (result !== undefined) content["application/json"] = { schema: schemaOf(result) };
  return content;
}

export function parametersOf(
  { path, query, headers = {} }: Operation,
  name = NAME_IN_PATH,
): Parameter[] {
  const { properties = {}, required = [] } = schemaOf(query);
  return [
    ...(path.endsWith(NAME) ? [name] : []),
    ...Object.entries(properties).map(([name, { description, ...schema }]) => ({
      name,
      in: "query" as const,
      required: required.includes(name),
      description,
      schema,
    })),
    ...Object.entries(headers).map(([name, description]) => ({
      name,
      in: "header" as const,
      required: false,
      description,
      schema: TEXT,
    })),
  ];
}

interface ObjectSchema {
  readonly properties?: Readonly<
    Record<string, Parameter["schema"] & { readonly description?: string }>
  >;
  readonly required?: readonly string[];
}

function schemaOf(type: z.ZodMiniType): ObjectSchema {
  const { $schema, ...schema } = z.toJSONSchema(type, { io: "input" });
  return schema as ObjectSchema;
}
