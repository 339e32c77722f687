/** A member with a restore that is ready to be committed. */
import { expect } from "bun:test";
import type { RestoreAction, RestoreStatus } from "../../../api/index.ts";
import { buildImage } from "../../../archive/index.ts";
import { SeededRandom } from "../../../io/testing/seeded-random.ts";
import { MemberWorld } from "../../testing/member-world.ts";
import type { RestorePorts } from "../restore-ports.ts";

export async function request(world: MemberWorld, action: RestoreAction): Promise<RestoreStatus> {
  const [status] = await Promise.allSettled([
    world.member.edge.restores.request(action),
    world.settle(),
  ]);
  if (status.status === "rejected") throw status.reason;
  return status.value;
}

/** Returns a member in which `a` is "new", with a prepared restore that makes it "old". */
export async function prepare(
  archive: RestorePorts["archive"] = null,
): Promise<{ world: MemberWorld; id: string }> {
  const world = new MemberWorld({ random: new SeededRandom(1) }).start();
  world.put("a", "old");
  const backup = backUp(world);
  world.put("a", "new");
  world.run();
  const { id, phase } = await upload(world, backup, archive);
  expect(phase).toBe("ready");
  return { world, id };
}

export function backUp(world: MemberWorld): Uint8Array {
  world.run(1000);
  return world.disk.contents(world.member.state.storage.databasePath).slice();
}

/** Begins a restore of a database, and returns its status after the preparation. */
export async function upload(
  world: MemberWorld,
  chunk: Uint8Array,
  archive: RestorePorts["archive"] = null,
): Promise<RestoreStatus> {
  const pacing = { nextTurn: async () => {} };
  const ports: RestorePorts = {
    buildImage: (options) => buildImage({ ...options, disk: world.disk, pacing }),
    archive,
  };
  world.member.edge.restores.openPorts = async () => ports;
  const source = { sizeBytes: chunk.length };
  const { id } = await request(world, { action: "begin", source, keepLeases: false });
  await request(world, { action: "upload", id, offset: 0, chunk });
  return request(world, { action: "status", id });
}
