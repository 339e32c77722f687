import { expect } from "bun:test";

/** Matches etcd's "too many requests", if the cause of its limit contains `word`. */
export function overLimit(word: string): unknown {
  return expect.objectContaining({
    code: 2,
    message: "etcdserver: too many requests",
    limit: expect.objectContaining({ cause: expect.stringContaining(word) }),
  });
}
