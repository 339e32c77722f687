/**
 * The part of generate-api.ts that writes messages: for each a strict type (as decoded), a loose type
 * (as given to the encoder), a decoder and an encoder, and the tables for the JSON mapping.
 */
import protobuf from "protobufjs";

type Message = protobuf.Type;
type Field = protobuf.Field;

/** What a folder of .proto files defines. */
export interface Definitions {
  readonly messages: readonly Message[];
  readonly enums: readonly protobuf.Enum[];
}

// membershippb.Member would hide etcdserverpb.Member; it gets its package's name in front.
export function typeName(type: protobuf.ReflectionObject): string {
  const parent = type.parent;
  if (parent instanceof protobuf.Type) return `${typeName(parent)}${type.name}`;
  return parent?.name === "membershippb" ? `Membership${type.name}` : type.name;
}

/**
 * Ids use all of their 64 bits, so their fields have this option. Every other 64-bit number stays
 * below 2^53 and is a number.
 */
function isBigint(field: Field): boolean {
  return field.getOption("(bigint)") === true;
}

/** Fields with this option are numbers while they are safe integers, and bigints beyond that. */
function isExact(field: Field): boolean {
  return field.getOption("(exact)") === true;
}

interface Kind {
  type: string;
  loose: string;
  empty: string;
  wire: number;
  read: string;
  /** The statement that writes `value` after a test for its default, or always. */
  write(tag: number, value: string): string;
  filled(value: string): string;
}

function kindOf(field: Field): Kind {
  const resolved = field.resolvedType;
  if (resolved instanceof protobuf.Enum) return numberKind("int32", "varint32", ">>> 0");
  if (resolved instanceof protobuf.Type) return messageKind(resolved);
  switch (field.type) {
    case "bool":
      return {
        ...numberKind("bool", "varint32", ""),
        type: "boolean",
        loose: "boolean",
        empty: "false",
        write: (tag) => `writer.varint32(${tag}); writer.varint32(1);`,
        filled: (value) => value,
      };
    case "uint32":
      return numberKind("varint32", "varint32", "");
    case "int64":
      if (isExact(field)) {
        const type = "number | bigint";
        return { ...numberKind("exactInt64", "exactInt64", ""), type, loose: type };
      }
      return isBigint(field) ? bigKind("bigInt64") : numberKind("int64", "int64", "");
    case "uint64":
      return isBigint(field) ? bigKind("bigUint64") : numberKind("uint64", "int64", "");
    case "fixed64":
      return { ...bigKind("fixed64"), wire: 1, write: writeFixed64 };
    case "string":
      return lengthKind("string", '""', "text", "stringField");
    case "bytes":
      return lengthKind("Uint8Array", "EMPTY_BYTES", "byteString", "bytesField");
    default:
      throw new Error(`no rule for ${field.fullName}: ${field.type}`);
  }
}

function numberKind(read: string, write: string, suffix: string): Kind {
  return {
    type: "number",
    loose: "number",
    empty: "0",
    wire: 0,
    read: `reader.${read}(end)`,
    write: (tag, value) =>
      `writer.varint32(${tag}); writer.${write}(${value}${suffix && ` ${suffix}`});`,
    filled: (value) => `${value} !== 0`,
  };
}

function bigKind(read: string): Kind {
  return {
    type: "bigint",
    loose: "bigint",
    empty: "0n",
    wire: 0,
    read: `reader.${read}(end)`,
    write: (tag, value) => `writer.varint32(${tag}); writer.bigInt64(${value});`,
    filled: (value) => `${value} !== 0n`,
  };
}

function writeFixed64(tag: number, value: string): string {
  return `writer.varint32(${tag}); writer.fixed64(${value});`;
}

function lengthKind(type: string, empty: string, read: string, write: string): Kind {
  return {
    type,
    loose: type,
    empty,
    wire: 2,
    read: `reader.${read}(end)`,
    write: (tag, value) => `writer.${write}(${tag}, ${value});`,
    filled: (value) => `${value}.length !== 0`,
  };
}

function messageKind(type: Message): Kind {
  const name = typeName(type);
  // A stored KeyValue is the encoded message: it may be given as its bytes and is spliced in as it is.
  const spliced = name === "KeyValue";
  const nested = (tag: number, value: string) =>
    `{ writer.varint32(${tag}); const at = writer.beginNested(); encode${name}(writer, ${value}); ` +
    "writer.endNested(at); }";
  return {
    type: name,
    loose: spliced ? `${name}Init | Uint8Array` : `${name}Init`,
    empty: "undefined",
    wire: 2,
    read: `readNested(read${name}, end)`,
    write: (tag, value) =>
      spliced
        ? `if (${value} instanceof Uint8Array) writer.bytesField(${tag}, ${value}); else ${nested(tag, value)}`
        : nested(tag, value),
    filled: (value) => `${value} !== undefined`,
  };
}

function isOptional(field: Field): boolean {
  return field.partOf !== null || (field.resolvedType instanceof protobuf.Type && !field.repeated);
}

/** A field that is declared `optional` is absent unless it is set, so adding one changes no existing message or type. */
function mayBeAbsent(field: Field): boolean {
  return field.getOption("proto3_optional") === true;
}

function emitTypes(message: Message): string {
  const name = typeName(message);
  const strict = message.fieldsArray.map((field) => {
    const kind = kindOf(field);
    if (field.repeated) return `  ${field.name}: ${kind.type}[];`;
    if (mayBeAbsent(field)) return `  ${field.name}?: ${kind.type} | undefined;`;
    return `  ${field.name}: ${kind.type}${isOptional(field) ? " | undefined" : ""};`;
  });
  const loose = message.fieldsArray.map((field) => {
    const kind = kindOf(field);
    if (field.required) return `  ${field.name}: ${kind.loose};`;
    const type = field.repeated ? `readonly (${kind.loose})[]` : kind.loose;
    return `  ${field.name}?: ${type} | undefined;`;
  });
  if (name === "ResponseHeader") {
    loose.push("  /** Both ids already encoded as fields 1 and 2; replaces them. */");
    loose.push("  idBytes?: Uint8Array | undefined;");
    loose.push("  /** The leader's ID already encoded as field 5; replaces it. */");
    loose.push("  leaderBytes?: Uint8Array | undefined;");
  }
  return (
    `export interface ${name} {\n${strict.join("\n")}\n}\n` +
    `export interface ${name}Init {\n${loose.join("\n")}\n}\n`
  );
}

function emitDecoder(message: Message): string {
  const name = typeName(message);
  const oneofs = new Map<string, Field[]>();
  for (const field of message.fieldsArray) {
    if (field.partOf) oneofs.set(field.partOf.name, field.partOf.fieldsArray);
  }
  const present = message.fieldsArray.filter((field) => !mayBeAbsent(field));
  const initial = present.map((field) => {
    const empty = field.repeated ? "[]" : isOptional(field) ? "undefined" : kindOf(field).empty;
    return `    ${field.name}: ${empty},`;
  });
  const cases = message.fieldsArray.map((field) => emitCase(field));
  const typed = initial.length === 0 ? "{}" : `{\n${initial.join("\n")}\n  }`;
  return (
    `function read${name}(end: number): ${name} {\n` +
    `  const message: ${name} = ${typed};\n` +
    "  while (reader.position < end) {\n    const tag = reader.tag(end);\n    switch (tag) {\n" +
    `${cases.join("")}` +
    "      default: reader.skip(tag, end);\n    }\n  }\n  return message;\n}\n" +
    `export function decode${name}(bytes: Uint8Array, start = 0, end = bytes.length): ${name} {\n` +
    `  reader.reset(bytes, start);\n  return read${name}(end);\n}\n`
  );
}

function emitCase(field: Field): string {
  const kind = kindOf(field);
  const tag = field.id * 8 + kind.wire;
  const siblings = field.partOf
    ? field.partOf.fieldsArray
        .filter((other) => other !== field)
        .map((other) => ` message.${other.name} = undefined;`)
        .join("")
    : "";
  if (!field.repeated) {
    return `      case ${tag}: message.${field.name} = ${kind.read};${siblings} break;\n`;
  }
  const single = `      case ${tag}: message.${field.name}.push(${kind.read}); break;\n`;
  if (kind.wire !== 0) return single;
  const packed =
    `      case ${field.id * 8 + 2}: { const stop = reader.lengthEnd(end); ` +
    `while (reader.position < stop) message.${field.name}.push(${kind.read.replace("(end)", "(stop)")}); break; }\n`;
  return single + packed;
}

function emitEncoder(message: Message): string {
  const name = typeName(message);
  const lines = [...message.fieldsArray].sort((a, b) => a.id - b.id).map(emitWrite);
  if (name === "ResponseHeader") {
    const ids = lines.splice(0, 2);
    lines.push(
      `  if (message.leaderBytes !== undefined) writer.raw(message.leaderBytes);\n  else {\n${lines.pop()}  }\n`,
    );
    lines.unshift(
      `  if (message.idBytes !== undefined) writer.raw(message.idBytes);\n  else {\n${ids.join("")}  }\n`,
    );
  }
  const parameter =
    message.fieldsArray.length === 0
      ? "_writer: ProtoWriter, _message"
      : "writer: ProtoWriter, message";
  return `export function encode${name}(${parameter}: ${name}Init): void {\n${lines.join("")}}\n`;
}

function emitWrite(field: Field): string {
  const kind = kindOf(field);
  const tag = field.id * 8 + kind.wire;
  const value = `message.${field.name}`;
  if (field.required) return `  ${kind.write(tag, value)}\n`;
  if (!field.repeated) {
    const test = field.partOf
      ? `${value} !== undefined`
      : kind.empty === "undefined"
        ? `${value} !== undefined`
        : `${value} !== undefined && ${kind.filled(value)}`;
    const write =
      field.partOf && field.type === "bool"
        ? `writer.varint32(${tag}); writer.varint32(${value} ? 1 : 0);`
        : kind.write(tag, value);
    return `  if (${test}) { ${write} }\n`;
  }
  if (field.packed && kind.wire === 0) {
    const packedTag = field.id * 8 + 2;
    const each = kind.write(0, "item").replace("writer.varint32(0); ", "");
    return (
      `  if (${value} !== undefined && ${value}.length > 0) { writer.varint32(${packedTag}); ` +
      `const at = writer.beginNested(); for (const item of ${value}) { ${each} } writer.endNested(at); }\n`
    );
  }
  return `  if (${value} !== undefined) for (const item of ${value}) { ${kind.write(tag, "item")} }\n`;
}

function emitEnum(item: protobuf.Enum): string {
  const values = Object.entries(item.values).map(([name, value]) => `  ${name}: ${value},`);
  return `export const ${typeName(item)} = {\n${values.join("\n")}\n} as const;\n`;
}

/** `imports` brings EMPTY_BYTES, ProtoReader and ProtoWriter. */
export function emitMessages({ messages, enums }: Definitions, imports: string): string {
  return [
    imports,
    "",
    "// One reader serves all decoders: decoding is synchronous and never re-entered.",
    "const reader = /* @__PURE__ */ new ProtoReader();",
    "",
    "function readNested<T>(read: (end: number) => T, end: number): T {",
    "  const stop = reader.lengthEnd(end);",
    "  reader.enter();",
    "  const message = read(stop);",
    "  reader.leave();",
    "  return message;",
    "}",
    "",
    ...enums.map(emitEnum),
    ...messages.map((message) => emitTypes(message) + emitDecoder(message) + emitEncoder(message)),
  ].join("\n");
}

function fieldRow(field: Field): string {
  const resolved = field.resolvedType;
  let type = field.type;
  if (resolved instanceof protobuf.Type) type = `message:${typeName(resolved)}`;
  else if (resolved instanceof protobuf.Enum) type = `enum:${typeName(resolved)}`;
  else if (isBigint(field)) type = `big:${field.type}`;
  const group = mayBeAbsent(field)
    ? ", optional: true"
    : field.partOf
      ? `, oneof: "${field.partOf.name}"`
      : "";
  const exact = isExact(field) ? ", exact: true" : "";
  return `    { name: "${field.name}", number: ${field.id}, type: "${type}", repeated: ${field.repeated}${group}${exact} },`;
}

export function emitTables({ messages, enums }: Definitions): string {
  const rows = messages.map(
    (message) => `  ${typeName(message)}: [\n${message.fieldsArray.map(fieldRow).join("\n")}\n  ],`,
  );
  const enumRows = enums.map((item) => {
    const values = Object.entries(item.values).map(([name, value]) => `${name}: ${value}`);
    return `  ${typeName(item)}: { ${values.join(", ")} },`;
  });
  return [
    "/** One field of a message. `type` is a protobuf scalar, `big:<scalar>`, `enum:<name>` or `message:<name>`. */",
    "export interface FieldRow { name: string; number: number; type: string; repeated: boolean; oneof?: string; optional?: true; exact?: true }",
    `export const MESSAGE_FIELDS: Record<string, readonly FieldRow[]> = {\n${rows.join("\n")}\n};`,
    `export const ENUM_VALUES: Record<string, Record<string, number>> = {\n${enumRows.join("\n")}\n};`,
    "",
  ].join("\n");
}
