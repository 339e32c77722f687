import { expect, spyOn, test } from "bun:test";
import { prepare, request } from "./testing/prepared-restore.ts";

const BEGIN = { action: "begin", source: { sizeBytes: 4096 }, keepLeases: false } as const;

test("a new restore replaces one that was not confirmed, and removes its image", async () => {
  const { world, id } = await prepare();
  expect((await request(world, BEGIN)).phase).toBe("uploading");
  expect(world.member.parts.restoreImages.ids()).toEqual([]);
  const commit = request(world, { action: "commit", id, withUsers: false });
  await expect(commit).rejects.toThrow(/replaced/);
  expect(world.get("a")).toBe("new");
});

test("a new restore does not replace one that was confirmed", async () => {
  const { world, id } = await prepare();
  const { restores } = world.member.edge;
  const ports = await restores.openPorts!();
  const stored = Promise.withResolvers<void>();
  Object.assign(ports, { archive: { storeImage: () => stored.promise } });
  await request(world, { action: "commit", id, withUsers: false });
  await expect(request(world, BEGIN)).rejects.toThrow(`restore ${id} is in progress`);
  stored.resolve();
  await world.settle();
  expect(world.get("a")).toBe("old");
});

test("a slow request to begin does not replace the restore of a later one", async () => {
  const { world } = await prepare();
  const { restores } = world.member.edge;
  const ports = await restores.openPorts!();
  const opened = Promise.withResolvers<typeof ports>();
  restores.openPorts = () => opened.promise;
  const slow = restores.request(BEGIN).catch((error: Error) => error.message);
  restores.openPorts = async () => ports;
  const { id } = await request(world, BEGIN);
  opened.resolve(ports);
  await world.settle();
  expect(await slow).toContain("replaced");
  expect((await request(world, { action: "status", id })).phase).toBe("uploading");
});

test("the outcome of a restore is known without reading pages, which may be corrupt", async () => {
  const { world, id } = await prepare();
  await request(world, { action: "commit", id, withUsers: false });
  await request(world, BEGIN);
  const get = spyOn(world.member.state.storage.database, "get");
  expect((await request(world, { action: "status", id })).phase).toBe("done");
  expect(get).not.toHaveBeenCalled();
});

test("a dry run neither replaces a pending restore nor can be committed", async () => {
  const { world, id } = await prepare();
  const dryRun = { ...BEGIN, isDryRun: true };
  await expect(request(world, dryRun)).rejects.toThrow(`restore ${id} is in progress`);
  await request(world, { action: "commit", id, withUsers: false });
  expect(world.get("a")).toBe("old");
  const preview = await request(world, dryRun);
  const commit = request(world, { action: "commit", id: preview.id, withUsers: false });
  await expect(commit).rejects.toThrow("a dry run cannot be committed");
});

test.each([
  [300_000, 1_400_000, 100_000_000],
  [100_000_000, 400_000_000, 400_000_001],
])(
  "a quota of %d bytes admits a file of %d bytes, but not one of %d",
  async (quota, small, large) => {
    const { world } = await prepare();
    Object.defineProperty(world.member.parts.limits, "quotaBytes", { value: quota });
    const begin = (sizeBytes) => request(world, { ...BEGIN, source: { sizeBytes } });
    await expect(begin(large)).rejects.toThrow("far more than the quota");
    expect((await begin(small)).phase).toBe("uploading");
  },
);
