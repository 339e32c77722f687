/**
 * `cert renew` and `cert fix`: issue a new certificate for an existing key, with the same names and
 * purposes and with the key usages that TLS needs. The key file stays in use.
 */
import type { X509Certificate } from "node:crypto";
import {
  constants,
  copyFileSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { platformFiles } from "../../io/bun/index.ts";
import { type Issuer, issueCertificate, renewalOf } from "../../tls/index.ts";
import { badArguments, type Command, type FlagSet, stringFlag } from "../args/index.ts";
import {
  fail,
  readAuthority,
  readCertificates,
  writeCertificate,
  writePem,
} from "./certificate-files.ts";
import type { CertificateContext } from "./context.ts";
import { DAYS_FLAG, validityOf } from "./validity.ts";

const CERTIFICATE_BLOCK = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----\r?\n?/;
const PERMISSION_BITS = 0o777;
/** DER encoding of the extension's identifier, 2.5.29.30. */
const NAME_CONSTRAINTS = Buffer.from([0x06, 0x03, 0x55, 0x1d, 0x1e]);

export const renewCommand: Command<CertificateContext> = {
  name: "renew",
  usage: "FILE.crt...",
  short: "Renews certificates for the same keys and keeps the old files",
  long:
    "Replaces certificates by new ones for the same keys. Running members use the new ones within a\n" +
    "second. The old files are kept next to them, with their serial numbers in the names.",
  flags: [DAYS_FLAG],
  async run(context, flags) {
    if (flags.words.length === 0) badArguments("cert renew takes the files of certificates");
    // A mistake in one file is found before another one is changed.
    const files = [...new Set(flags.words)].map(fileToRenew);
    for (const file of files) {
      renew(file, reissue(context, flags, file.old));
      context.io.stdout.write(`${file.path}\n`);
    }
  },
};

interface FileToRenew {
  readonly path: string;
  readonly old: X509Certificate;
  /** Path at which the old certificate is kept. */
  readonly kept: string;
}

function fileToRenew(path: string): FileToRenew {
  const [old, ...more] = readCertificates(path);
  // The others would be gone, and with them the trust in what they signed.
  if (old!.ca && more.length > 0)
    fail(`${path} has several authorities: renew each in its own file`);
  if (old!.raw.includes(NAME_CONSTRAINTS)) {
    fail(`${path} has name constraints, which a renewal would drop: use the tool that issued it`);
  }
  const kept = `${path}.${old!.serialNumber.toLowerCase()}`;
  if (existsSync(kept)) fail(`${kept} exists and stays as it is`);
  return { path, old: old!, kept };
}

/** Replaces the first certificate only, because the file may also hold a chain or a private key. */
function renew({ path, kept }: FileToRenew, renewed: X509Certificate): void {
  const fresh = `${path}.new`;
  const text = readFileSync(path, "utf8");
  const mode = statSync(path).mode & PERMISSION_BITS;
  const pem = renewed.toString();
  writePem(fresh, CERTIFICATE_BLOCK.test(text) ? text.replace(CERTIFICATE_BLOCK, pem) : pem, mode);
  try {
    copyFileSync(path, kept, constants.COPYFILE_EXCL);
    renameSync(fresh, path);
    platformFiles.syncDirectory(dirname(path));
  } finally {
    rmSync(fresh, { force: true });
  }
}

export const fixCommand: Command<CertificateContext> = {
  name: "fix",
  usage: "FILE.crt",
  short: "Reissues a certificate that etcd accepts and cairn refuses",
  long:
    "Reissues a certificate for the same key and names, with the key usage digitalSignature. TLS 1.3\n" +
    "requires this usage, but etcd also accepts certificates without it. The old file is not changed.",
  flags: [DAYS_FLAG, stringFlag("out", "path of the new file (default: FILE.fixed.crt)")],
  async run(context, flags) {
    const path = onlyFile(flags);
    const fixed = reissue(context, flags, readCertificates(path)[0]!);
    const out = flags.text("out") || `${path.replace(/\.(crt|pem|cert)$/, "")}.fixed.crt`;
    writeCertificate(out, fixed);
    context.io.stdout.write(`${out}\n`);
  },
};

function onlyFile(flags: FlagSet): string {
  const [path, ...more] = flags.words;
  if (path === undefined || more.length > 0) badArguments("cert fix takes one certificate");
  return path;
}

function reissue(
  context: CertificateContext,
  flags: FlagSet,
  old: X509Certificate,
): X509Certificate {
  const authority = readAuthority(flags);
  // A self-signed authority signs its own renewal.
  const isOwn = old.subject === old.issuer && old.checkPrivateKey(authority.key);
  const issuer: Issuer = isOwn ? { certificate: null, key: authority.key } : authority;
  const { beginMs, endMs } = validityOf(context, flags, issuer.certificate);
  return issueCertificate(renewalOf(old, beginMs, endMs), issuer);
}
