export { decodeJson, decodeJsonText } from "./json-decode.ts";
export {
  encodeJson,
  encodeJsonError,
  encodeJsonErrorLine,
  encodeJsonLine,
  measureJson,
  measureJsonLine,
  type Section,
} from "./json-encode.ts";
export { JsonTextError } from "./json-text.ts";
export { parseJson, setMember } from "./json-value.ts";
export { ROUTES } from "./routes.ts";
