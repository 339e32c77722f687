/**
 * A package for Debian and one for Fedora and its relatives, of the same files, made by the systems' own packers. Each is
 * left out where its packer is missing: dpkg-deb, and rpmbuild of Debian's package `rpm`.
 */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { OTHER_NAMES } from "../targets.ts";

const SUMMARY = "Distributed key-value store with etcd's API";
const CONF = "/etc/etcd/etcd.conf";
/** Where the scripts of both packages are. */
const own = join(import.meta.dir, "packages");

export interface PackageOptions {
  /** An unpacked release for Linux. */
  readonly release: string;
  readonly version: string;
  readonly cpu: "x64" | "arm64";
  /** Seconds since 1970, for all files. */
  readonly time: number;
  /** An empty directory to work in. */
  readonly work: string;
  readonly outDirectory: string;
}

export function writeSystemPackages(options: PackageOptions): void {
  const root = join(options.work, "root");
  layOut(options.release, root);
  const run = (command: string, args: readonly string[]) =>
    execFileSync(command, args, {
      stdio: "pipe",
      env: { ...process.env, SOURCE_DATE_EPOCH: String(options.time) },
    });
  if (Bun.which("rpmbuild") === null)
    console.error("release: no .rpm, because rpmbuild is missing");
  else writeRpm(options, root, run);
  if (Bun.which("dpkg-deb") === null)
    console.error("release: no .deb, because dpkg-deb is missing");
  else writeDeb(options, root, run);
}

/** The files as they lie on the machine that they are installed on. */
function layOut(release: string, root: string): void {
  const place = (from: string, to: string) => {
    mkdirSync(dirname(join(root, to)), { recursive: true });
    cpSync(join(release, from), join(root, to), { recursive: true });
  };
  place("etcd", "usr/bin/etcd");
  for (const name of OTHER_NAMES) symlinkSync("etcd", join(root, "usr/bin", name));
  mkdirSync(dirname(join(root, CONF)), { recursive: true });
  // Operators add credentials to this file, and systemd reads it as root.
  writeFileSync(join(root, CONF), readFileSync(join(own, "etcd.conf")), { mode: 0o600 });
  place("deploy/systemd/etcd.logrotate", "etc/logrotate.d/etcd");
  place("deploy/systemd/etcd.service", "usr/lib/systemd/system/etcd.service");
  const unit = join(root, "usr/lib/systemd/system/etcd.service");
  writeFileSync(unit, readFileSync(unit, "utf8").replace("/usr/local/bin/etcd", "/usr/bin/etcd"));
  for (const name of ["docs", "deploy", "LICENSE", "THIRD-PARTY-NOTICES.txt"]) {
    place(name, join("usr/share/doc/cairn-kv", name));
  }
  copyFileSync(
    join(root, "usr/share/doc/cairn-kv/LICENSE"),
    join(root, "usr/share/doc/cairn-kv/copyright"),
  );
}

type Run = (command: string, args: readonly string[]) => void;

function writeDeb({ version, cpu, outDirectory }: PackageOptions, root: string, run: Run): void {
  const control = join(root, "DEBIAN");
  mkdirSync(control);
  const fields = {
    Package: "cairn-kv",
    Version: version,
    Architecture: cpu === "x64" ? "amd64" : cpu,
    Maintainer: "cairn",
    Depends: "libc6, passwd",
    Provides: "etcd, etcd-server, etcd-client",
    // before-install.sh explains why there is no conflict with etcd-server.
    Replaces: "etcd-client",
    Section: "net",
    Priority: "optional",
    Description: SUMMARY,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  writeFileSync(join(control, "control"), lines.join(""));
  writeFileSync(join(control, "conffiles"), `${CONF}\n/etc/logrotate.d/etcd\n`);
  for (const [script, source] of Object.entries({
    preinst: "before-install.sh",
    postinst: "after-install.sh",
    prerm: "before-remove.sh",
    postrm: "after-remove.sh",
  })) {
    copyFileSync(join(own, source), join(control, script));
    chmodSync(join(control, script), 0o755);
  }
  run("dpkg-deb", ["-Zgzip", "--root-owner-group", "--build", root, outDirectory]);
}

function writeRpm(
  { version, cpu, work, outDirectory }: PackageOptions,
  root: string,
  run: Run,
): void {
  const script = (name: string) => readFileSync(join(own, name), "utf8").replaceAll("%", "%%");
  const spec = join(work, "cairn-kv.spec");
  writeFileSync(
    spec,
    `%global __os_install_post %{nil}
%global _build_id_links none
Name: cairn-kv
Version: ${version}
Release: 1
Summary: ${SUMMARY}
License: Apache-2.0
Requires: glibc, shadow-utils
Provides: etcd
Conflicts: etcd
AutoReqProv: no
%description
${SUMMARY}.
%install
cp -a ${root}/. %{buildroot}
%post
${script("after-install.sh")}
%preun
${script("before-remove.sh")}
%postun
${script("after-remove.sh")}
%files
%config(noreplace) ${CONF}
%config(noreplace) /etc/logrotate.d/etcd
/usr/bin/*
/usr/lib/systemd/system/*
/usr/share/doc/cairn-kv
`,
  );
  const target = cpu === "x64" ? "x86_64" : "aarch64";
  run("rpmbuild", [
    "-bb",
    `--target=${target}`,
    `--define=_topdir ${join(work, "rpm")}`,
    `--define=_rpmdir ${outDirectory}`,
    "--define=_build_name_fmt %%{NAME}-%%{VERSION}.%%{ARCH}.rpm",
    "--define=clamp_mtime_to_source_date_epoch 1",
    "--define=use_source_date_epoch_as_buildtime 1",
    "--define=_buildhost localhost",
    spec,
  ]);
}
