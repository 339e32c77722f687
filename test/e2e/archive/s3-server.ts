// MinIO or SeaweedFS as a child process, with one bucket, on loopback. It is waited for by condition and ended by its
// own pid.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { signAwsRequest } from "../../../src/io/bun/stores/s3/aws-signature.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { freePort } from "../../support/reference-etcd.ts";

export type S3Program = "minio" | "weed";

export const BUCKET = "test-bucket";
const USER = "test-user";
const PASSWORD = "test-password";

export interface S3Server {
  readonly endpoint: string;
  /** Environment with the credentials, and none of those of the machine. */
  readonly environment: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** SeaweedFS opens more ports than it is given, and exits if one of them is taken, so a start is retried. */
export async function startS3(program: S3Program, attemptsLeft = 4): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), "cairn-s3-"));
  const port = await freePort();
  const cmd = program === "minio" ? minio(directory, port) : await weed(directory, port);
  const child = Bun.spawn({
    cmd,
    cwd: directory,
    env: {
      PATH: process.env.PATH ?? "",
      HOME: directory,
      MINIO_ROOT_USER: USER,
      MINIO_ROOT_PASSWORD: PASSWORD,
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
    },
    stdio: ["ignore", "ignore", "ignore"],
  });
  const endpoint = `http://127.0.0.1:${port}`;
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await child.exited;
    rmSync(directory, { recursive: true, force: true });
  };
  const untilMs = performance.now() + WAIT_MS;
  while (!(await hasBucket(endpoint))) {
    if (performance.now() < untilMs && child.exitCode === null) continue;
    const hasExited = child.exitCode !== null;
    await stop();
    if (hasExited && attemptsLeft > 1) return startS3(program, attemptsLeft - 1);
    throw new Error(`${program} does not answer`);
  }
  return { endpoint, environment: environmentOf(endpoint, directory), stop };
}

function environmentOf(endpoint, directory) {
  return {
    HOME: directory,
    AWS_ACCESS_KEY_ID: USER,
    AWS_SECRET_ACCESS_KEY: PASSWORD,
    AWS_REGION: "us-east-1",
    AWS_ENDPOINT_URL: endpoint,
  };
}

async function put({ endpoint, environment }, path, text = "", more = {}) {
  const body = Buffer.from(text);
  const headers = {
    "content-md5": new Bun.CryptoHasher("md5").update(body).digest("base64"),
    ...more,
  };
  const request = { method: "PUT", url: `${endpoint}/${path}`, headers, body };
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  const signed = signAwsRequest(request, { accessKeyId, secretAccessKey }, "us-east-1", new Date());
  const response = await fetch(request.url, signed);
  if (!response.ok) throw new Error(await response.text());
}

/** Creates the bucket of the tests on a server that was started by hand, and that knows their user. */
export async function useRunningS3(endpoint: string): Promise<S3Server> {
  const server = {
    endpoint,
    environment: environmentOf(endpoint, "/nonexistent"),
    async stop() {},
  };
  await put(server, BUCKET);
  return server;
}

export async function createVersionedBucket(server: S3Server, bucket: string): Promise<void> {
  await put(server, bucket);
  const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await put(server, `${bucket}?versioning=`, enabled);
}

/** Gives a bucket one lifecycle rule for all objects. `actions` is XML. */
export function setLifecycleRule(server: S3Server, bucket: string, actions: string): Promise<void> {
  const rule = `<ID>tidy</ID><Status>Enabled</Status><Filter><Prefix></Prefix></Filter>${actions}`;
  return put(
    server,
    `${bucket}?lifecycle=`,
    `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`,
  );
}

/** Creates a bucket with versioning, in which no version can be deleted for a day. */
export async function createLockedBucket(server: S3Server, bucket: string): Promise<void> {
  await put(server, bucket, "", { "x-amz-bucket-object-lock-enabled": "true" });
  await put(
    server,
    `${bucket}?object-lock=`,
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
      "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
  );
}

/**
 * Returns whether a conditional write succeeds. SeaweedFS creates a bucket for its first object, and delays conditional
 * writes for about twenty seconds after its start.
 */
async function hasBucket(endpoint: string): Promise<boolean> {
  const credentials = { accessKeyId: USER, secretAccessKey: PASSWORD, region: "us-east-1" };
  const client = new Bun.S3Client({ ...credentials, endpoint, bucket: BUCKET });
  const written = await client.write("ready", "1").catch(() => 0);
  const url = client.presign(`ready-${crypto.randomUUID()}`, { method: "PUT" });
  const request = { method: "PUT", headers: { "if-none-match": "*" }, body: "1" };
  const isReady = written > 0 && (await fetch(url, request).catch(() => null))?.ok === true;
  if (!isReady) await Bun.sleep(100);
  return isReady;
}

/** A directory is a bucket. */
function minio(directory: string, port: number): string[] {
  mkdirSync(join(directory, "data", BUCKET), { recursive: true });
  return ["minio", "server", "--quiet", "--address", `127.0.0.1:${port}`, "data"];
}

async function weed(directory: string, port: number): Promise<string[]> {
  mkdirSync(join(directory, "data"));
  const credentials = [{ accessKey: USER, secretKey: PASSWORD }];
  const identities = [{ name: "test", credentials, actions: ["Admin", "Read", "Write", "List"] }];
  writeFileSync(join(directory, "s3.json"), JSON.stringify({ identities }));
  const ports = [];
  for (const name of ["master.port", "volume.port", "filer.port"]) {
    // Its servers speak gRPC 10,000 ports higher.
    let free = await freePort();
    while (free > 55_000) free = await freePort();
    ports.push(`-${name}=${free}`);
  }
  return [
    ...["weed", "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", ...ports],
    ...["-filer", "-s3", `-s3.port=${port}`, "-s3.config=s3.json", "-master.volumeSizeLimitMB=64"],
    // Each bucket takes several volumes.
    "-volume.max=32",
  ];
}
