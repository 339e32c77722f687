/** The npm package `cairn-kv/client/fetch`: the same API, in a bundle without sockets and without modules of Node. */
export { connect } from "./connect-fetch.ts";
export * from "./index.ts";
