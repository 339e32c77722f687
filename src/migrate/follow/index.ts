export { EtcdTransport } from "./etcd-transport.ts";
export { Identity } from "./identity.ts";
