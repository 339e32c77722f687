/** The part of generate-api.ts that writes the services and the table of RPCs. */
import type protobuf from "protobufjs";

type TypeName = (type: protobuf.ReflectionObject) => string;

/** Answers that a service may encode itself. */
const ENCODED_ANSWERS = new Set([
  "RangeResponse",
  "RangeStreamResponse",
  "PutResponse",
  "DeleteRangeResponse",
  "TxnResponse",
]);

/** Name of the service in `Services`, such as `kv`. */
function keyOf(service: protobuf.Service): string {
  return service.name.toLowerCase();
}

function interfaceOf(service: protobuf.Service): string {
  return `${service.name[0]}${keyOf(service).slice(1)}Service`;
}

/** Name of the method in its service, such as `deleteRange`. */
function handlerOf({ name }: protobuf.Method): string {
  return name[0]!.toLowerCase() + name.slice(1);
}

/** Returns the text of services.ts below its first line. */
export function emitServices(services: readonly protobuf.Service[], typeName: TypeName): string {
  const interfaces = services.map((service) => {
    const methods = service.methodsArray.map((method) => {
      const kind = method.requestStream ? "Bidi" : method.responseStream ? "ServerStream" : "Unary";
      const response = typeName(method.resolvedResponseType!);
      const plain = `wire.${response}Init`;
      const answer = ENCODED_ANSWERS.has(response) ? `${plain} | EncodedMessage<${plain}>` : plain;
      const request = typeName(method.resolvedRequestType!);
      return `  ${handlerOf(method)}: ${kind}<wire.${request}, ${answer}>;`;
    });
    return `export interface ${interfaceOf(service)} {\n${methods.join("\n")}\n}`;
  });
  const keys = services.map((service) => `  readonly ${keyOf(service)}: ${interfaceOf(service)};`);
  return [
    'import type { Bidi, ServerStream, Unary } from "../calls.ts";',
    'import type { EncodedMessage } from "../encoded-message.ts";',
    'import type * as wire from "./messages.ts";',
    ...interfaces,
    `export interface RpcServices {\n${keys.join("\n")}\n}`,
    "/** All methods; their names differ. */",
    `export interface Rpcs extends ${services.map(interfaceOf).join(", ")} {}`,
    "",
  ].join("\n");
}

/** Returns the text of rpcs.ts below its first line. */
export function emitRpcs(services: readonly protobuf.Service[], typeName: TypeName): string {
  const rows = services.flatMap((service) =>
    service.methodsArray.map((method) => {
      const request = typeName(method.resolvedRequestType!);
      const response = typeName(method.resolvedResponseType!);
      const isRead = method.getOption("idempotency_level") === "NO_SIDE_EFFECTS";
      return (
        `  { path: "/${service.fullName.slice(1)}/${method.name}", ` +
        `requestType: "${request}", responseType: "${response}", handlerKey: "${handlerOf(method)}", ` +
        `clientStream: ${method.requestStream === true}, serverStream: ${method.responseStream === true}, ` +
        `isRead: ${isRead} },`
      );
    }),
  );
  return [
    'import type { RpcRow } from "../method.ts";',
    `export const RPCS: readonly RpcRow[] = [\n${rows.join("\n")}\n];`,
    "",
  ].join("\n");
}

/** Returns the text of methods.ts below its first line. */
export function emitMethods(services: readonly protobuf.Service[], typeName: TypeName): string {
  const rows: string[] = [];
  const used = new Set<string>();
  for (const service of services) {
    const fullName = service.fullName.slice(1);
    const key = keyOf(service);
    for (const method of service.methodsArray) {
      const request = typeName(method.resolvedRequestType!);
      const response = typeName(method.resolvedResponseType!);
      for (const name of [request, response]) used.add(`decode${name}`).add(`encode${name}`);
      rows.push(
        `  { ...RPCS[${rows.length}]!, service: "${fullName}", name: "${method.name}", serviceKey: "${key}", ` +
          `decodeRequest: decode${request}, encodeRequest: encode${request}, ` +
          `decodeResponse: decode${response}, encodeResponse: encode${response},\n` +
          `    bind: ({ ${key} }) => (request, call) => ${key}.${handlerOf(method)}(request, call) },`,
      );
    }
  }
  return [
    'import type { MethodRow } from "../method.ts";',
    `import { ${[...used].sort().join(", ")} } from "./messages.ts";`,
    'import { RPCS } from "./rpcs.ts";',
    `export const METHODS: readonly MethodRow[] = [\n${rows.join("\n")}\n];`,
    "",
  ].join("\n");
}
