// Builds the Dockerfile with buildah, and runs the image. Local images with this machine's programs stand in for its bases.

import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildIfOutdated } from "../../support/cairn-command.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const SCRIPT = String.raw`set -eu
ip link set lo up
buildah() { command buildah --root "$PWD/storage" --runroot "$PWD/state" --storage-driver vfs "$@"; }
export BUILDAH_ISOLATION=chroot
stand_in() {
  mkdir -p "$1/bin"
  mkdir -m 1777 "$1/tmp"
  for library in $(ldd $3 $4 | grep -o '/[^ ]* (' | tr -d ' (' | sort -u); do cp -L --parents "$library" "$1"; done
  [ -z "$4" ] || cp -L $4 "$1/bin"
  printf 'FROM scratch\nCOPY . /\nENV PATH=/usr/local/bin:/bin\n' >"$1.file"
  buildah build --quiet --file "$1.file" --tag "$2" "$1"
}
dockerfile=$REPOSITORY/deploy/container/Dockerfile
set -- $(sed -nE 's/^FROM (--[^ ]+ )?([^ ]+).*/\2/p' "$dockerfile")
stand_in tools "$1" "" "/bin/sh /bin/ln /usr/bin/install"
stand_in base "$2" "$REPOSITORY/dist/cairn" ""
buildah build --pull-never --file "$dockerfile" --tag cairn "$REPOSITORY"

container=$(buildah from --pull-never cairn)
buildah run --user 65532 "$container" etcd --data-dir /var/lib/etcd/data 2>log &
until grep -q 'ready to serve client requests' log; do kill -0 $! || { cat log; exit 1; }; sleep 0.1; done
buildah run "$container" etcdctl --command-timeout 2m put greeting hello
buildah run "$container" cairn ctl --command-timeout 2m get greeting`;

long
  .needs("linux", "root", "buildah", "ip")
  .test("the image of the Dockerfile serves", async () => {
    buildIfOutdated();
    const work = mkdtempSync(join(tmpdir(), "cairn-dockerfile-"));
    try {
      const namespaces = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
      const child = Bun.spawn(["unshare", ...namespaces, "bash", "-c", SCRIPT], {
        cwd: work,
        env: { ...process.env, REPOSITORY: repositoryDirectory },
        stderr: "pipe",
        timeout: TEST_MS,
      });
      const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
      expect(output, errors).toEndWith("OK\ngreeting\nhello\n");
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  });
