export { hostLookups, type Resolve, resolveHost } from "./host-lookups.ts";
export { Nameservers } from "./nameservers.ts";
export { dialErrorText, isNoName, lookupErrorText } from "./network-error.ts";
export { lookupSrv, type SrvResolver, srvUrl } from "./srv-records.ts";
