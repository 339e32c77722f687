/** Results of trying to restore a timeline, which are kept beside it. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ObjectKind } from "../format/envelope.ts";
import { decodeProof, encodeProof, type Proof } from "../format/manifests.ts";
import { proofName, proofsOf } from "../format/names.ts";

export interface Proofs {
  /** Newest one that found the copy equal; null if there is none. */
  readonly equal: Proof | null;
  readonly newest: Proof | null;
}

/** Reads the results. At most the newest one and the last good one are kept. */
export async function readProofs(archive: ArchiveFiles, timeline: string): Promise<Proofs> {
  const objects = await archive.list(proofsOf(timeline));
  const proofs = await Promise.all(objects.map(({ name }) => readProof(archive, name)));
  return {
    equal: proofs.findLast(({ problem }) => problem === "") ?? null,
    newest: proofs.at(-1) ?? null,
  };
}

async function readProof(archive: ArchiveFiles, name: string): Promise<Proof> {
  return decodeProof(name, await archive.open(name, ObjectKind.proof));
}

export async function storeProof(
  archive: ArchiveFiles,
  timeline: string,
  proof: Proof,
  { equal }: Proofs,
): Promise<Proofs> {
  await archive.create(proofName(timeline, proof.wallMs), ObjectKind.proof, encodeProof(proof));
  const kept = { equal: proof.problem === "" ? proof : equal, newest: proof };
  const names = [kept.equal, proof].map((each) => each && proofName(timeline, each.wallMs));
  for (const old of await archive.list(proofsOf(timeline))) {
    if (!names.includes(old.name)) await archive.store.remove(old.name);
  }
  return kept;
}
