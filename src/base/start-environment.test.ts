import { expect, test } from "bun:test";
import { environmentForCommitLimit, environmentForLimit } from "./start-environment.ts";

test.each([
  [["--memory-limit=256M"], {}, "268435456"],
  [["-memory-limit", "1G", "--name=a"], { ETCD_MEMORY_LIMIT: "2G" }, "1073741824"],
  [[], { ETCD_MEMORY_LIMIT: "2G" }, "2147483648"],
  [["--memory-limit=0"], {}, undefined],
  [["--memory-limit=8G"], {}, "8589934592"],
  [["--memory-limit"], {}, undefined],
])("the garbage collector learns the memory limit from %j and %j", (args, environment, bytes) => {
  expect(environmentForLimit(args, environment).BUN_JSC_forceRAMSize).toBe(bytes);
});

test.each([
  [1, "131072"],
  [1.99, "131072"],
  [2, undefined],
])("under a commit limit of %p GiB, the space for shapes is %p KiB", (limitGib, size) => {
  expect(environmentForCommitLimit(limitGib * 2 ** 20).BUN_JSC_structureHeapSizeInKB).toBe(size);
});
