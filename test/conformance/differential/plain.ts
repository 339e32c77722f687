// Requests and responses as plain JSON: bytes are latin-1 strings (one character per byte), so a test
// writes key: "a" and a difference prints readably.

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
export type JsonObject = { [name: string]: Json };

/** Fields that are `bytes` in the messages tests send. */
const byteFields = new Set(["key", "value", "range_end"]);

/** A request for proto-loader: byte fields become buffers. */
export function wire(request: Json): unknown {
  if (Array.isArray(request)) return request.map(wire);
  if (request === null || typeof request !== "object") return request;
  const result: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(request)) {
    const isBytes = byteFields.has(name) && typeof value === "string";
    result[name] = isBytes ? Buffer.from(value, "latin1") : wire(value);
  }
  return result;
}

/** A decoded response as JSON: buffers become latin-1 strings. */
export function plain(value: unknown): Json {
  if (value === null || value === undefined) return null;
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value === "object") {
    const result: JsonObject = {};
    for (const [name, item] of Object.entries(value)) result[name] = plain(item);
    // The references are older than etcd 3.8, so their clients do not know this field.
    return without(result, "leader_id");
  }
  if (typeof value === "bigint") return value.toString();
  return value as Json;
}

export function base64(text: string): string {
  return Buffer.from(text, "latin1").toString("base64");
}

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The fields of a good answer of a call over gRPC, or null. */
export function okIn(answer: Json): JsonObject | null {
  return isObject(answer) && isObject(answer.ok) ? answer.ok : null;
}

/** The first object in a JSON body. */
export function jsonLineOf(answer: Json): JsonObject | null {
  if (!isObject(answer) || !isObject(answer.body) || !Array.isArray(answer.body.json)) return null;
  const line = answer.body.json[0];
  return isObject(line) && isObject(line.value) ? line.value : null;
}

export function without(fields: JsonObject, name: string): JsonObject {
  return Object.fromEntries(Object.entries(fields).filter(([each]) => each !== name));
}
