/**
 * Builds container images without a container engine: one layer with the executable and the C library that it needs,
 * written as an OCI archive. `docker load`, `podman load`, `skopeo copy` and `ctr images import` accept it.
 */
import { createHash } from "node:crypto";
import {
  chmodSync,
  copyFileSync,
  linkSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { START_ENVIRONMENT } from "../../src/base/start-environment.ts";
import { ETCD_VERSION } from "../../src/base/version.ts";
import { OTHER_NAMES } from "../targets.ts";
import type { Architecture, CLibrary } from "./c-library.ts";
import { inTemporaryDirectory, normalizeModes, packTar } from "./tar.ts";

/** The user that images without a shell use by custom, for `--user` and `runAsUser`. */
const NONROOT = 65532;
/** Any user may create a directory in these, which then belongs to that user alone. */
const SHARED_DIRECTORIES = ["var/lib/etcd", "tmp"];
const SHARED_MODE = 0o1777;
const MEDIA = "application/vnd.oci.image";

export interface ImageOptions {
  readonly executable: string;
  readonly cLibrary: CLibrary;
  /** Contents of /usr/share/doc/cairn, by file name. */
  readonly documents: Readonly<Record<string, string>>;
  readonly version: string;
  readonly architecture: Architecture;
  /** Seconds since 1970, the same for each file. */
  readonly time: number;
}

interface Blob {
  readonly descriptor: {
    readonly mediaType: string;
    readonly digest: string;
    readonly size: number;
  };
  readonly bytes: Uint8Array;
}

/** The image for one architecture. */
export interface Image {
  readonly architecture: Architecture;
  readonly manifest: Blob;
  readonly config: Blob;
  readonly layer: Blob;
}

/**
 * Returns the tags of a release. kubeadm and the operators parse the tag as etcd's version, so two tags carry that:
 * one that moves with each release of cairn, and one that never moves. The AOT image has no tag that moves.
 */
export function imageTags(version: string): string[] {
  const moving = version.endsWith("-aot") ? [] : [`v${ETCD_VERSION}`];
  return [`v${version}`, ...moving, `v${ETCD_VERSION}-cairn.${version}`];
}

export function buildImage(options: ImageOptions): Image {
  const files = layerOf(options);
  const layer = blobOf(`${MEDIA}.layer.v1.tar+gzip`, gzipSync(files, { level: 9 }));
  const config = jsonBlob(`${MEDIA}.config.v1+json`, configOf(options, digestOf(files)));
  const mediaType = `${MEDIA}.manifest.v1+json`;
  const manifest = jsonBlob(mediaType, {
    schemaVersion: 2,
    mediaType,
    config: config.descriptor,
    layers: [layer.descriptor],
  });
  return { architecture: options.architecture, manifest, config, layer };
}

/** Writes an archive in which every tag names the image, or an index of the images if there are several. */
export function writeImageArchive(
  images: readonly Image[],
  { version, time, outfile }: { version: string; time: number; outfile: string },
): void {
  const isSingle = images.length === 1;
  const top = isSingle ? images[0]!.manifest : indexOf(images);
  const tags = imageTags(version);
  const manifests = tags.map((tag) => ({
    ...top.descriptor,
    annotations: {
      "org.opencontainers.image.ref.name": tag,
      "io.containerd.image.name": `docker.io/library/cairn:${tag}`,
    },
  }));
  inTemporaryDirectory((layout) => {
    for (const blob of [
      top,
      ...images.flatMap((each) => [each.manifest, each.config, each.layer]),
    ]) {
      write(layout, pathOf(blob), blob.bytes);
    }
    write(layout, "index.json", JSON.stringify({ schemaVersion: 2, manifests }));
    write(layout, "oci-layout", JSON.stringify({ imageLayoutVersion: "1.0.0" }));
    if (isSingle)
      write(layout, "manifest.json", JSON.stringify([dockerManifest(images[0]!, tags)]));
    normalizeModes(layout);
    packTar({ directory: layout, outfile, time });
  });
}

function indexOf(images: readonly Image[]): Blob {
  const mediaType = `${MEDIA}.index.v1+json`;
  const manifests = images.map(({ manifest, architecture }) => ({
    ...manifest.descriptor,
    platform: { architecture, os: "linux" },
  }));
  return jsonBlob(mediaType, { schemaVersion: 2, mediaType, manifests });
}

/** Older versions of Docker read this in place of the index. It cannot describe several architectures. */
function dockerManifest({ config, layer }: Image, tags: readonly string[]): object {
  return {
    Config: pathOf(config),
    RepoTags: tags.map((tag) => `cairn:${tag}`),
    Layers: [pathOf(layer)],
  };
}

function configOf(options: ImageOptions, layerDigest: string): object {
  return {
    created: new Date(options.time * 1000).toISOString(),
    architecture: options.architecture,
    os: "linux",
    config: {
      ExposedPorts: { "2379/tcp": {}, "2380/tcp": {} },
      Env: [
        "PATH=/usr/local/bin",
        ...Object.entries(START_ENVIRONMENT).map(([name, value]) => `${name}=${value}`),
      ],
      Cmd: ["/usr/local/bin/etcd"],
      WorkingDir: "/var/lib/etcd",
      Labels: {
        "org.opencontainers.image.title": options.version.endsWith("-aot")
          ? "cairn (experimental AOT)"
          : "cairn",
        "org.opencontainers.image.version": options.version,
        "org.opencontainers.image.licenses": "Apache-2.0",
      },
    },
    rootfs: { type: "layers", diff_ids: [layerDigest] },
    history: [{ created: new Date(options.time * 1000).toISOString(), comment: "npm run release" }],
  };
}

/** Returns the layer as a tar: the programs, the C library, notices, a user, and the writable directories. */
function layerOf({ executable, cLibrary, documents, time }: ImageOptions): Uint8Array {
  return inTemporaryDirectory((work) => {
    const root = join(work, "root");
    const programs = join(root, "usr/local/bin");
    mkdirSync(programs, { recursive: true });
    copyFileSync(executable, join(programs, "etcd"));
    chmodSync(join(programs, "etcd"), 0o755);
    // Deployers copy single programs out of the image, and a copied symbolic link would point nowhere.
    for (const name of OTHER_NAMES) linkSync(join(programs, "etcd"), join(programs, name));
    for (const [path, source] of cLibrary.files) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      copyFileSync(realpathSync(source), join(root, path));
    }
    const { origin } = cLibrary;
    // Scanners look here in images that have no package manager.
    if (origin !== null) write(root, `var/lib/dpkg/status.d/${origin.name}`, origin.record);
    for (const [name, text] of Object.entries(documents)) {
      write(root, `usr/share/doc/cairn/${name}`, text);
    }
    const user = `nonroot:x:${NONROOT}:${NONROOT}:nonroot:/var/lib/etcd:/sbin/nologin`;
    write(root, "etc/passwd", `root:x:0:0:root:/:/sbin/nologin\n${user}\n`);
    write(root, "etc/group", `root:x:0:\nnonroot:x:${NONROOT}:\n`);
    for (const path of SHARED_DIRECTORIES) mkdirSync(join(root, path), { recursive: true });
    normalizeModes(root);
    for (const path of SHARED_DIRECTORIES) chmodSync(join(root, path), SHARED_MODE);
    const outfile = join(work, "layer.tar");
    packTar({ directory: root, outfile, time });
    return readFileSync(outfile);
  });
}

function write(root: string, path: string, contents: string | Uint8Array): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), contents);
}

function blobOf(mediaType: string, bytes: Uint8Array): Blob {
  return { descriptor: { mediaType, digest: digestOf(bytes), size: bytes.length }, bytes };
}

function jsonBlob(mediaType: string, value: object): Blob {
  return blobOf(mediaType, Buffer.from(JSON.stringify(value)));
}

function pathOf({ descriptor }: Blob): string {
  return `blobs/${descriptor.digest.replace(":", "/")}`;
}

function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}
