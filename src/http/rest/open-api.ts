/** Describes the API for people in OpenAPI 3.1, from the schemas that check its requests. */
import * as z from "zod/mini";
import {
  accessOverview,
  archiveOverview,
  clusterOverview,
  decodedValue,
  entry,
  history,
  leaseOverview,
  textOrBytes,
  treePage,
} from "../../api/answers/index.ts";
import { listPage } from "./keys.ts";
import { flag, type Operation, revision } from "./operation.ts";

const PROBLEM = { $ref: "#/components/schemas/Problem" };
const TEXT: Parameter["schema"] = { type: "string" };
const NAME = "{name}";
const COMMON_ERRORS = {
  400: "The request is invalid.",
  401: "The user is not authenticated.",
  403: "The user lacks permission, or the origin of the request is not allowed.",
  429: "The request exceeds a prefix quota or another limit of its sender, and has had no effect.",
  500:
    "The request failed. If `applied` is true, it has changed keys, but its response could not " +
    "be sent. Otherwise, a write may or may not have been applied.",
  503: "The member cannot serve the request now, for example because it has no leader.",
  default: "Any other error.",
};

const PROBLEM_FIELDS = {
  error: TEXT,
  applied: {
    type: "boolean",
    description: "True if the request has changed keys despite the error.",
  },
  revision: {
    type: "integer",
    format: "int64",
    description: "With `applied`: the revision of the last change.",
  },
  succeeded: {
    type: "boolean",
    description: "With `applied`: true if `then` ran, and false if `else` ran.",
  },
  partial: {
    type: "boolean",
    description: "With `applied`: a copy, move or import stopped after some of its keys.",
  },
};

const ENTITY_TAG = { ETag: { description: "Revision of the key, in quotes.", schema: TEXT } };
const RETRY_AFTER = {
  "Retry-After": { description: "Seconds to wait before a retry.", schema: { type: "integer" } },
};
/** The body is stored as it is, whatever its media type. If JSON were listed, generated clients would quote strings. */
const VALUE_CONTENT = { "application/octet-stream": {}, "text/plain": { schema: TEXT } };

/** Schemas that have a name, so that a generated client has a type for each of them. */
const NAMES = new Map<z.core.$ZodType, string>([
  [textOrBytes, "TextOrBytes"],
  [entry, "Entry"],
  [listPage, "ListPage"],
  [treePage, "TreePage"],
  [history, "History"],
  [decodedValue, "DecodedValue"],
  [leaseOverview, "LeaseOverview"],
  [clusterOverview, "ClusterOverview"],
  [archiveOverview, "ArchiveOverview"],
  [accessOverview, "AccessOverview"],
]);

/** Parameters are validated as strings, but a generated client should take the values that they stand for. */
const PARAMETER_TYPES = new Map<z.core.$ZodType, object>([
  [flag, { type: "boolean" }],
  [revision, { type: "integer", format: "int64", minimum: 0 }],
]);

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
        "Keys, values, watches and locks. A name in a path may contain any bytes, and " +
        "slashes need no escaping. Clients and proxies normalize paths that contain `.`, " +
        "`..` or an empty segment, so pass such names as a parameter: /kv/?name=..",
    },
    paths,
    components: {
      schemas: {
        Problem: { type: "object", properties: PROBLEM_FIELDS, required: ["error"] },
        ...Object.fromEntries(
          [...NAMES].map(([type, name]) => [name, schemaOf(type, "definition")]),
        ),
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
    { description, headers: headersOf(operation, status), content: contentOf(operation, status) },
  ]);
  const content =
    body === "bytes"
      ? VALUE_CONTENT
      : body && { "application/json": { schema: schemaOf(body, "request") } };
  return {
    operationId: idOf(operation) + (name === NAME_IN_QUERY ? "ByQuery" : ""),
    summary,
    parameters: parametersOf(operation, name),
    ...(content && { requestBody: { required: true, content } }),
    responses: Object.fromEntries(responses),
  };
}

/** Returns a name such as getKv. */
function idOf({ id, method, path }: Operation): string {
  if (id !== undefined) return id;
  const route = path.split("/")[1]!;
  return method.toLowerCase() + route[0]!.toUpperCase() + route.slice(1);
}

function headersOf({ hasEntityTag }: Operation, status: string): object | undefined {
  if (status === "429" || status === "503") return RETRY_AFTER;
  const hasTag = status === "304" || status === "412" || (status === "200" && hasEntityTag);
  return hasTag ? ENTITY_TAG : undefined;
}

function contentOf({ result, otherTypes = [] }: Operation, status: string): object | undefined {
  if (status === "304") return undefined;
  if (status !== "200") return { "application/json": { schema: PROBLEM } };
  const content: Record<string, object> = {};
  for (const type of otherTypes) content[type] = { schema: TEXT };
  if (result !== undefined) content["application/json"] = { schema: schemaOf(result, "response") };
  return content;
}

export function parametersOf(
  { path, query, headers = {} }: Operation,
  name = NAME_IN_PATH,
): Parameter[] {
  const { properties = {}, required = [] } = schemaOf(query, "request");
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

/** A "definition" is the schema of a response that has a name, where the others refer to that name. */
function schemaOf(type: z.core.$ZodType, use: "request" | "response" | "definition"): ObjectSchema {
  const { $schema, ...schema } = z.toJSONSchema(type, {
    io: "input",
    override({ zodSchema, jsonSchema }) {
      const name = use === "definition" && zodSchema === type ? undefined : NAMES.get(zodSchema);
      // A copy of a named schema with its own description has inherited the reference.
      const $ref = name === undefined ? jsonSchema.$ref : `#/components/schemas/${name}`;
      const { description } = jsonSchema;
      const replacement =
        $ref === undefined ? PARAMETER_TYPES.get(zodSchema) : { $ref, description };
      if (replacement !== undefined) {
        for (const key of Object.keys(jsonSchema)) delete jsonSchema[key];
        Object.assign(jsonSchema, replacement);
      }
      // Without a format, generators for other languages choose 32 bits, which revisions and sizes exceed.
      if (jsonSchema.type === "integer") jsonSchema.format = "int64";
      // A client that validates responses must accept the fields that later releases add.
      if (use !== "request" && jsonSchema.additionalProperties === false) {
        delete jsonSchema.additionalProperties;
      }
    },
  });
  return schema as ObjectSchema;
}
