import { expect, test } from "bun:test";
import {
  controlGroupLimit,
  controlGroupMemory,
  hasOwnControlGroupLimit,
} from "./control-group-limit.ts";

const limitIn = (files: Record<string, string>) => controlGroupLimit((path) => files[path] ?? "");

test("the smallest limit from the process's group up to the top counts", () => {
  const files = {
    "/proc/self/cgroup": "0::/system.slice/cairn.service\n",
    "/sys/fs/cgroup/system.slice/cairn.service/memory.max": "max\n",
    "/sys/fs/cgroup/system.slice/memory.max": "1073741824\n",
  };
  expect(limitIn(files)).toBe(1073741824);
});

test("a container sees its limit at the top", () => {
  const files = {
    "/proc/self/cgroup": "0::/../../outside\n",
    "/sys/fs/cgroup/memory.max": "536870912\n",
  };
  expect(limitIn(files)).toBe(536870912);
});

test("what slows the process down counts like what ends it", () => {
  const files = {
    "/proc/self/cgroup": "0::/system.slice/cairn.service\n",
    "/sys/fs/cgroup/system.slice/cairn.service/memory.high": "536870912\n",
    "/sys/fs/cgroup/system.slice/cairn.service/memory.max": "max\n",
    "/sys/fs/cgroup/system.slice/memory.max": "1073741824\n",
  };
  expect(limitIn(files)).toBe(536870912);
});

test("version 1 has a tree for memory alone", () => {
  const files = {
    "/proc/self/cgroup": "8:pids:/\n4:memory:/docker/abc\n0::/\n",
    "/sys/fs/cgroup/memory/docker/abc/memory.limit_in_bytes": "268435456\n",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
  };
  expect(limitIn(files)).toBe(268435456);
});

test("no limit and no control groups are the same", () => {
  expect(limitIn({})).toBe(Number.POSITIVE_INFINITY);
  const none = { "/proc/self/cgroup": "0::/\n", "/sys/fs/cgroup/memory.max": "max\n" };
  expect(limitIn(none)).toBe(Number.POSITIVE_INFINITY);
});

test("the group with the least free memory counts, without the pages that the kernel can drop", () => {
  const files = {
    "/proc/self/cgroup": "0::/app\n",
    "/sys/fs/cgroup/app/memory.max": "500\n",
    "/sys/fs/cgroup/app/memory.current": "500\n",
    "/sys/fs/cgroup/app/memory.stat":
      "shmem 50\ninactive_file 200\nactive_file 90\nslab_reclaimable 10\n",
    "/sys/fs/cgroup/memory.max": "1000\n",
    "/sys/fs/cgroup/memory.current": "990\n",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes": "400\n",
    "/sys/fs/cgroup/memory/memory.stat": "total_cache 300\ntotal_rss 100\ntotal_shmem 20\n",
  };
  const groupWith = (more) => controlGroupMemory((path) => more[path] ?? files[path] ?? "");
  expect(groupWith({})).toEqual({ limitBytes: 500, freeBytes: 300 });
  expect(groupWith({ "/sys/fs/cgroup/memory.stat": "inactive_file 200\n" })).toEqual({
    limitBytes: 1000,
    freeBytes: 210,
  });
  expect(groupWith({ "/proc/self/cgroup": "4:memory:/\n" })).toEqual({
    limitBytes: 400,
    freeBytes: 280,
  });
  expect(groupWith({ "/proc/self/cgroup": "" })).toBeNull();
});

test.each([
  [2, 154],
  [100, 153],
])("with version 1, %d MiB of kernel memory leave %d MiB free", (kernelMib, freeMib) => {
  const MIB = 1024 * 1024;
  const files = {
    "/proc/self/cgroup": "4:memory:/\n",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes": `${256 * MIB}\n`,
    "/sys/fs/cgroup/memory/memory.kmem.usage_in_bytes": `${kernelMib * MIB}\n`,
    "/sys/fs/cgroup/memory/memory.stat": `total_rss ${100 * MIB}\n`,
  };
  expect(controlGroupMemory((path) => files[path] ?? "").freeBytes).toBe(freeMib * MIB);
});

test("version 1 reports the limit of a parent that the container cannot see", () => {
  const files = {
    "/proc/self/cgroup": "4:memory:/ecs/task/container\n",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
    "/sys/fs/cgroup/memory/memory.stat": "hierarchical_memory_limit 1000\ntotal_rss 300\n",
  };
  const read = (path) => {
    if (path in files) return files[path];
    throw new Error("ENOENT");
  };
  expect(controlGroupMemory(read)).toEqual({ limitBytes: 1000, freeBytes: 700 });
});

test.each([
  ["4:memory:/", "memory/memory.limit_in_bytes", "memory/memory.usage_in_bytes"],
  ["0::/", "memory.max", "memory.current"],
])("%s without statistics uses the smaller of its total and AnonPages", (group, limit, total) => {
  const freeWith = (meminfo) => {
    const files = {
      "/proc/self/cgroup": group,
      "/proc/meminfo": meminfo,
      [`/sys/fs/cgroup/${limit}`]: "10240\n",
      [`/sys/fs/cgroup/${total}`]: "9216\n",
    };
    return controlGroupMemory((path) => files[path] ?? "")?.freeBytes;
  };
  expect(freeWith("Cached:   7 kB\nAnonPages:    2 kB\n")).toBe(8192);
  expect(freeWith("AnonPages:  500 kB\n")).toBe(1024);
  // The total alone would count cached files.
  expect(freeWith("")).toBeUndefined();
});

test.each([
  ["0::/", { "memory.max": "100" }, true],
  ["0::/", { "memory.max": "max" }, false],
  ["0::/a", { "a/cgroup.type": "domain", "memory.max": "100" }, false],
  ["0::/a", { "a/cgroup.type": "domain", "a/memory.max": "100", "memory.max": "100" }, true],
  ["0::/a", { "a/cgroup.type": "domain", "a/memory.max": "200", "memory.max": "100" }, false],
  ["4:memory:/pod", { "memory/memory.limit_in_bytes": "100" }, true],
  ["4:memory:/pod", { "memory/memory.stat": "hierarchical_memory_limit 100" }, false],
])("the group %s with %j has a limit of its own: %p", (group, files, expected) => {
  const read = (path) =>
    path === "/proc/self/cgroup" ? group : (files[path.replace("/sys/fs/cgroup/", "")] ?? "");
  expect(hasOwnControlGroupLimit(read)).toBe(expected);
});
