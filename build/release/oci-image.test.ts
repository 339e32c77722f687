import { afterAll, expect, test } from "bun:test";
import { lstatSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ETCD_VERSION } from "../../src/base/version.ts";
import { needs } from "../../test/support/marks.ts";
import { buildImage, imageTags, writeImageArchive } from "./oci-image.ts";

const work = mkdtempSync(join(tmpdir(), "cairn-image-test-"));
afterAll(() => rmSync(work, { recursive: true, force: true }));

const TAGS = ["v1.2.3", `v${ETCD_VERSION}`, `v${ETCD_VERSION}-cairn.1.2.3`];
const RECORD = "Package: libc6\n";
const pathOf = ({ digest }) => `blobs/${digest.replace(":", "/")}`;

function imageFor(architecture) {
  const origin = { name: "libc6", record: RECORD };
  const cLibrary = { files: new Map([["/lib/libc.so.6", import.meta.path]]), origin };
  const documents = { "NOTICES.txt": "notices" };
  const executable = import.meta.path;
  return buildImage({ executable, cLibrary, documents, version: "1.2.3", architecture, time: 1 });
}

function unpack(archive) {
  const directory = mkdtempSync(join(work, "files-"));
  expect(Bun.spawnSync(["tar", "-xpf", archive, "-C", directory]).exitCode).toBe(0);
  return directory;
}

function archiveOf(architectures) {
  const outfile = join(work, "image.tar");
  writeImageArchive(architectures.map(imageFor), { version: "1.2.3", time: 1, outfile });
  const directory = unpack(outfile);
  const read = (path) => JSON.parse(readFileSync(join(directory, path), "utf8"));
  const { manifests } = read("index.json");
  const tags = manifests.map((each) => each.annotations["org.opencontainers.image.ref.name"]);
  expect(tags).toEqual(TAGS);
  expect(new Set(manifests.map(pathOf)).size).toBe(1);
  return { directory, read, top: read(pathOf(manifests[0])) };
}

test("the AOT image takes no tag of the default image", () => {
  expect(imageTags("1.2.3-aot")).toEqual(["v1.2.3-aot", `${TAGS[2]}-aot`]);
});

needs("linux").describe("the image archive", () => {
  // Docker before version 25 reads manifest.json, and the other engines read index.json.
  test("has two lists that name the same files", () => {
    const { directory, read, top } = archiveOf(["amd64"]);
    const [image] = read("manifest.json");
    expect(image.RepoTags).toEqual(TAGS.map((tag) => `cairn:${tag}`));
    expect(image.Config).toBe(pathOf(top.config));
    expect(image.Layers).toEqual(top.layers.map(pathOf));
    for (const each of [top.config, ...top.layers]) {
      expect(statSync(join(directory, pathOf(each))).size).toBe(each.size);
    }
    // kubeadm's manifest names no user, and its files belong to root.
    expect(read(image.Config).config.User).toBeUndefined();
  });

  test("has one index for several architectures", () => {
    const { read, top } = archiveOf(["amd64", "arm64"]);
    expect(top.mediaType).toBe("application/vnd.oci.image.index.v1+json");
    const architectures = top.manifests.map((each) => [
      each.platform.architecture,
      read(pathOf(read(pathOf(each)).config)).architecture,
    ]);
    expect(architectures).toEqual([
      ["amd64", "amd64"],
      ["arm64", "arm64"],
    ]);
  });

  test("contains the notices, the package record, and programs that can be copied out", () => {
    const { directory, top } = archiveOf(["amd64"]);
    const root = unpack(join(directory, pathOf(top.layers[0])));
    expect(readFileSync(join(root, "usr/share/doc/cairn/NOTICES.txt"), "utf8")).toBe("notices");
    expect(readFileSync(join(root, "var/lib/dpkg/status.d/libc6"), "utf8")).toBe(RECORD);
    for (const name of ["etcd", "etcdctl", "etcdutl", "cairn"]) {
      expect(lstatSync(join(root, "usr/local/bin", name)).mode).toBe(0o100755);
    }
    expect(statSync(join(root, "var/lib/etcd")).mode & 0o7777).toBe(0o1777);
    expect(statSync(join(root, "tmp")).mode & 0o7777).toBe(0o1777);
  });

  test("does not depend on the umask", () => {
    const before = imageFor("amd64").manifest.descriptor;
    const umask = process.umask(0o077);
    try {
      expect(imageFor("amd64").manifest.descriptor).toEqual(before);
    } finally {
      process.umask(umask);
    }
  });
});
