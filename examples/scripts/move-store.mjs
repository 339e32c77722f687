// Copies the store in a directory to an empty prefix of a bucket, and discards the directory's history.
// Stop the programs that use the store first. With authentication, set ETCDCTL_USER=root:PASSWORD.
import { existsSync, rmSync } from "node:fs";
import { CompactedError, open } from "cairn-kv";
import { startMember } from "cairn-kv/member";

function fail(message) {
  console.error(`${message}\nusage: node move-store.mjs DIRECTORY s3://BUCKET/PREFIX`);
  process.exit(2);
}

const [dataDir, archive, ...rest] = process.argv.slice(2);
if (archive === undefined || rest.length > 0) fail("expected a directory and a bucket");
if (!/^(s3|gs|azblob):\/\//.test(archive)) fail(`${archive} is not the address of a bucket`);
// A wrong path would create an empty store.
if (!existsSync(`${dataDir}/member`)) fail(`${dataDir} does not contain a store`);

const [user, ...passwordParts] = (process.env.ETCDCTL_USER ?? "").split(":");
const password = process.env.ETCDCTL_PASSWORD ?? passwordParts.join(":");
const login = user === "" ? {} : { user, password };

/** Makes the directory a separate store, so that the bucket's data never replaces it. */
function detach() {
  rmSync(`${dataDir}/member/archive.json`, { force: true });
}

// A store in a bucket keeps its history in memory, so the history is discarded first.
detach();
const source = await startMember({ dataDir });
const { etcd } = source.connect({ ...login, timeout: "10m" });
const { header } = await etcd.status();
await etcd.compact({ revision: header.revision, physical: true }).catch((error) => {
  if (!(error instanceof CompactedError)) throw error;
});
await etcd.defragment({});
await source.stop();

// A member uploads its database to an empty archive.
const uploader = await startMember({ dataDir, archive });
await uploader.stop();
detach();

const moved = await open(archive, login);
console.log(await moved.count(""), "keys");
await moved.close();
