/** The npm package `cairn-kv/member`. */
export type { ConnectOptions, Kv } from "../public/index.ts";
export { MemberError } from "./member-error.ts";
export type { MemberSettings } from "./member-settings.ts";
export { type LocalMember, startMember } from "./start-member.ts";
