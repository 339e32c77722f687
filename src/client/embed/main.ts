/** The npm package `cairn-kv`. */
export * from "../public/index.ts";
export type { OpenOptions } from "./history-option.ts";
export type { StoreLocation } from "./location.ts";
export { MemberError } from "./member-error.ts";
export { open } from "./open.ts";
