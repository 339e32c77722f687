export { argumentOfBytes, bytesOfArgument } from "../../base/argument-bytes.ts";
export { byteSizeText } from "../../base/byte-size.ts";
export { goQuoteText } from "../../base/go-quote-text.ts";
export { binarySizeText } from "./binary-size.ts";
export {
  type Column,
  columnTable,
  commaLines,
  type Field,
  fieldLine,
  fieldLines,
  ofVersion,
} from "./columns.ts";
export {
  type CommandInput,
  type CommandIo,
  type CommandOutput,
  type Environment,
  warn,
} from "./command-io.ts";
export { consoleLine } from "./console-line.ts";
export {
  type JsonText,
  jsonBytes,
  jsonList,
  jsonObject,
  jsonString,
  messageEntries,
  messageJson,
} from "./go-json.ts";
export { goUnquote } from "./go-unquote.ts";
export { hexText } from "./hex-text.ts";
export { type InputReader, readerOf } from "./input-reader.ts";
export { keyText } from "./key-text.ts";
export { type LogLine, logLine } from "./log-line.ts";
export {
  OUTPUT_VERSION_FLAG,
  OUTPUT_VERSION_VARIABLE,
  type OutputVersion,
  outputVersionOf,
} from "./output-version.ts";
export { tableText } from "./table.ts";
