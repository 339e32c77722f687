/** Replaces the certificates in files. Each file keeps its private key, its owner and its permissions. */
import type { X509Certificate } from "node:crypto";
import {
  chmodSync,
  chownSync,
  constants,
  copyFileSync,
  existsSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { platformFiles } from "../../io/bun/index.ts";
import { writeNewFile } from "../../tls/index.ts";
import { readPem, withFile } from "./certificate-files.ts";

const CERTIFICATE_BLOCKS = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----\n?/g;
const PERMISSION_BITS = 0o777;

export interface Replacement {
  readonly path: string;
  readonly old: readonly X509Certificate[];
  readonly renewed: readonly X509Certificate[];
}

function targetOf(path: string): string {
  return withFile("open", path, () => realpathSync(path));
}

/** Returns one path for each file, because several may lead to the same one. */
export function distinctFiles(paths: readonly string[]): string[] {
  return [...new Map(paths.map((path) => [targetOf(path), path])).values()];
}

/** Writes all new files and backups first, so that a failure to write one of them replaces nothing. */
export function replaceCertificates(replacements: readonly Replacement[]): void {
  const targets = replacements.map(({ path }) => targetOf(path));
  const created: string[] = [];
  try {
    for (const [i, replacement] of replacements.entries()) {
      prepare(targets[i]!, replacement, created);
    }
  } catch (error) {
    for (const path of created) rmSync(path, { force: true });
    throw error;
  }
  for (const target of targets) {
    withFile("rename", target, () => {
      renameSync(`${target}.new`, target);
      platformFiles.syncDirectory(dirname(target));
    });
  }
}

/** Writes the new file and the backup next to the target, and adds their paths to `created`. */
function prepare(target: string, replacement: Replacement, created: string[]): void {
  const fresh = `${target}.new`;
  const text = renewedText(readPem(target), replacement);
  withFile("open", fresh, () => {
    const { mode, uid, gid } = statSync(target);
    writeNewFile(fresh, text);
    created.push(fresh);
    const own = statSync(fresh);
    if (own.uid !== uid || own.gid !== gid) chownSync(fresh, uid, gid);
    chmodSync(fresh, mode & PERMISSION_BITS);
  });
  const first = `${target}.${replacement.old[0]!.serialNumber.toLowerCase()}`;
  let kept = first;
  for (let count = 2; existsSync(kept); count++) kept = `${first}.${count}`;
  withFile("open", kept, () => copyFileSync(target, kept, constants.COPYFILE_EXCL));
  created.push(kept);
}

/** A chain that is still the same stays where it is. A new one follows the first certificate. */
function renewedText(latin1: string, { old, renewed }: Replacement): string {
  const keepsChain = old.length === renewed.length && old[1] === renewed[1];
  const head = (keepsChain ? renewed.slice(0, 1) : renewed).join("");
  let count = 0;
  return Buffer.from(latin1, "latin1")
    .toString()
    .replace(CERTIFICATE_BLOCKS, (block) => {
      if (count++ === 0) return head;
      return keepsChain ? block : "";
    });
}
