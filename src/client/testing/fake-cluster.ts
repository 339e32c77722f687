/** Fake members and their clients, which are closed after each test of the calling file. */
import { afterEach } from "bun:test";
import { type ConnectOptions, connect, type Kv } from "../public/index.ts";
import { FakeMember, type OnRequest } from "./fake-member.ts";

export function useFakeCluster() {
  const open: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of open.splice(0).reverse()) await close();
  });
  return {
    open,
    /** Starts a member and returns its endpoint. */
    async member(onRequest: OnRequest): Promise<string> {
      const started = await FakeMember.start(onRequest);
      open.push(() => started.stop());
      return started.endpoint;
    },
    client(endpoints: string | readonly string[], options?: ConnectOptions): Kv {
      const kv = connect(endpoints, options);
      open.push(() => kv.close());
      return kv;
    },
  };
}
