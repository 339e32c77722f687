// Tests of `cairn cert` from a user's side: the files it writes, the input it refuses, and the
// programs that accept its certificates.

import { afterAll, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  chmodSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { join } from "node:path";
import { CertificateDirectory, makeAuthority } from "../../../test/support/certificates.ts";
import { long } from "../../../test/support/marks.ts";
import { runCommand } from "../args/index.ts";
import { certificateProgram } from "./index.ts";

const files = new CertificateDirectory();
afterAll(() => files.remove());

const DAY_MS = 24 * 3600 * 1000;
let nowMs = Date.now();

async function run(line: string, directory = "certs") {
  let [stdout, stderr] = ["", ""];
  const io = {
    stdin: (async function* () {})(),
    stdout: { write: (data: string) => (stdout += data) },
    stderr: { write: (data: string) => (stderr += data) },
  };
  const args = [...line.split(" "), "--dir", join(files.path, directory)];
  const context = { io, clock: { wallMs: () => nowMs } };
  const code = await runCommand(certificateProgram, args, context as never, io as never);
  return { code, stdout: stdout.replaceAll(`${files.path}/`, ""), stderr };
}

const pathOf = (name: string) => join(files.path, "certs", name);
const read = (name: string) => new X509Certificate(readFileSync(pathOf(name)));

test("an authority signs certificates for servers, peers and clients", async () => {
  expect((await run("init")).stdout).toBe("certs/ca.crt\ncerts/ca.key\n");
  expect((await run("issue server m1 --host db.example,10.0.0.1")).code).toBe(0);
  expect((await run("issue peer m1 --host 10.0.0.1")).code).toBe(0);
  expect((await run("issue client root")).code).toBe(0);
  const [ca, server, peer] = [read("ca.crt"), read("server-m1.crt"), read("peer-m1.crt")];
  for (const host of ["db.example", "localhost"]) expect(server.checkHost(host)).toBe(host);
  expect(server.checkIP("127.0.0.1")).toBe("127.0.0.1");
  expect(peer.subjectAltName).toBe("IP Address:10.0.0.1");
  expect(read("client-root.crt").subject).toBe("CN=root");
  expect((await run("issue proxy front")).code).toBe(0);
  expect(read("proxy-front.crt").subject).toBe("O=front");
  for (const each of [server, peer]) expect(each.checkIssued(ca)).toBe(true);
  expect(statSync(pathOf("")).mode & 0o777).toBe(0o700);
  for (const key of ["ca.key", "server-m1.key"]) {
    expect(statSync(pathOf(key)).mode & 0o777).toBe(0o600);
  }
  const verified = await run(
    `verify ${["ca", "server-m1", "client-root"].map((name) => pathOf(`${name}.crt`)).join(" ")}`,
  );
  expect(verified).toMatchObject({ code: 0, stderr: "" });
});

test("nothing is written over", async () => {
  const before = readFileSync(pathOf("ca.key"));
  const again = await run("init");
  expect(again.code).toBe(1);
  expect(again.stderr).toContain("ca.crt already exists and will not be overwritten");
  expect((await run("issue client root")).code).toBe(1);
  expect(readFileSync(pathOf("ca.key"))).toEqual(before);
});

test("fix gives a certificate the usage that it lacks", async () => {
  const authority = await makeAuthority("old authority");
  const leaf = await authority.issue("old", { algorithm: "RSA", usages: ["keyEncipherment"] });
  const ca = files.write("old-ca.crt", authority.cert);
  const path = files.write("old.crt", leaf.cert);
  files.write("old.key", leaf.key);
  const refused = await run(`verify --ca ${ca} ${path}`);
  expect(refused.code).toBe(1);
  expect(refused.stdout).toContain("its key usage does not include digitalSignature");
  const fix = `fix ${path} --out ${join(files.path, "new.crt")}`;
  expect((await run(fix)).stderr).toContain("was issued by CN=old authority, not by");
  expect((await run(`${fix} --ca ${pathOf("ca.crt")}`)).stderr).toContain("is now issued by");
  const fixed = new X509Certificate(readFileSync(join(files.path, "new.crt")));
  expect(fixed.checkPrivateKey(createPrivateKey(leaf.key))).toBe(true);
  expect(fixed.subjectAltName).toBe(new X509Certificate(leaf.cert).subjectAltName);
  expect((await run(`verify ${join(files.path, "new.crt")}`)).stdout).toBe("new.crt: OK\n");
});

test("renew keeps the key and the names, and the old certificate", async () => {
  const old = read("server-m1.crt");
  nowMs += 300 * DAY_MS;
  expect((await run(`renew ${pathOf("server-m1.crt")}`)).code).toBe(0);
  const renewed = read("server-m1.crt");
  expect(renewed.checkPrivateKey(createPrivateKey(readFileSync(pathOf("server-m1.key"))))).toBe(
    true,
  );
  expect(renewed.subjectAltName).toBe(old.subjectAltName);
  expect(renewed.keyUsage).toEqual(old.keyUsage);
  expect(new Date(renewed.validTo).getTime()).toBe(
    Math.floor((nowMs + 365 * DAY_MS) / 1000) * 1000,
  );
  expect(read(`server-m1.crt.${old.serialNumber.toLowerCase()}`).raw).toEqual(old.raw);
});

test("renew keeps the chain and the private key in a file, and its permissions", async () => {
  const [leaf, ca, key] = ["peer-m1.crt", "ca.crt", "peer-m1.key"].map((name) =>
    readFileSync(pathOf(name), "utf8"),
  );
  const path = files.write("combined.pem", leaf + ca + key);
  chmodSync(path, 0o600);
  expect((await run(`renew ${path}`)).code).toBe(0);
  const text = readFileSync(path, "utf8");
  expect([text.startsWith(leaf), text.endsWith(ca + key)]).toEqual([false, true]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const kept = `${path}.${read("peer-m1.crt").serialNumber.toLowerCase()}`;
  expect(readFileSync(kept, "utf8")).toBe(leaf + ca + key);
});

test("a renewed authority still vouches for what it signed, and is valid for long", async () => {
  expect((await run(`renew ${pathOf("ca.crt")}`)).code).toBe(0);
  expect(new Date(read("ca.crt").validTo).getTime()).toBeGreaterThan(nowMs + 3649 * DAY_MS);
  expect((await run(`verify ${pathOf("server-m1.crt")}`)).code).toBe(0);
});

test("renew takes several files, and changes none when one cannot be renewed", async () => {
  const both = files.write("both.crt", readFileSync(pathOf("ca.crt"), "utf8").repeat(2));
  const old = read("server-m1.crt");
  const { code, stderr } = await run(`renew ${pathOf("server-m1.crt")} ${both}`);
  expect(code).toBe(1);
  expect(stderr).toContain("both.crt contains several CA certificates");
  expect(read("server-m1.crt").raw).toEqual(old.raw);
  const renewed = await run(`renew ${pathOf("ca.crt")} ${pathOf("server-m1.crt")}`);
  expect(renewed.code).toBe(0);
  expect((await run(`verify ${pathOf("ca.crt")} ${pathOf("server-m1.crt")}`)).code).toBe(0);
  expect(read("server-m1.crt").raw).not.toEqual(old.raw);
});

test("renew follows a link, keeps every backup, and leaves nothing behind if it cannot write", async () => {
  await run("init", "links");
  for (const name of ["a", "b"]) await run(`issue client ${name}`, "links");
  const [a, b, link] = ["client-a.crt", "client-b.crt", "link"].map((name) =>
    join(files.path, "links", name),
  );
  const serial = () => new X509Certificate(readFileSync(a)).serialNumber.toLowerCase();
  const first = serial();
  symlinkSync(a, link);
  files.write("links/client-b.crt.new", "");
  const before = [readdirSync(join(files.path, "links")), readFileSync(a)];
  expect((await run(`renew ${a} ${b}`, "links")).code).toBe(1);
  expect([readdirSync(join(files.path, "links")), readFileSync(a)]).toEqual(before);
  await run(`renew ${link} ${a}`, "links");
  expect([serial() === first, lstatSync(link).isSymbolicLink()]).toEqual([false, true]);
  const ca = join(files.path, "links", "ca.crt");
  for (let i = 0; i < 2; i++) await run(`renew ${ca}`, "links");
  const { serialNumber } = new X509Certificate(readFileSync(ca));
  expect(existsSync(`${ca}.${serialNumber.toLowerCase()}.2`)).toBe(true);
});

test("an expired authority is renewed together with its certificates, in any order", async () => {
  await run("init --days 1", "expired");
  await run("issue client a", "expired");
  nowMs += 2 * DAY_MS;
  const both = ["client-a.crt", "ca.crt"]
    .map((name) => join(files.path, "expired", name))
    .join(" ");
  expect((await run(`renew ${both}`, "expired")).code).toBe(0);
  expect((await run(`verify ${both}`, "expired")).code).toBe(0);
});

const opensslTest = long.needs("openssl").test;
const CA = "basicConstraints=critical,CA:TRUE,pathlen:1\nkeyUsage=keyCertSign\n";
const BY_SERIAL = "authorityKeyIdentifier=keyid,issuer:always\n";

function openssl(line, input?) {
  const { status, stdout, stderr } = spawnSync("openssl", line.split(" "), {
    cwd: files.path,
    input,
    encoding: "utf8",
  });
  expect(status, stderr).toBe(0);
  return stdout;
}

/** Issues a certificate with openssl. Returns its path, and the flags with which it signs others. */
function foreign(
  name,
  issuer,
  extensions,
  { key = "ec -pkeyopt ec_paramgen_curve:P-256", hash = " -sha384" } = {},
) {
  files.write("extensions", extensions);
  const request = openssl(`req -new -nodes -newkey ${key} -keyout ${name}.key -subj /CN=${name}`);
  const signer =
    issuer === null ? `-signkey ${name}.key` : `-CA ${issuer}.crt -CAkey ${issuer}.key`;
  openssl(
    `x509 -req ${signer} -set_serial 7 -days 9000 -extfile extensions -out ${name}.crt${hash}`,
    request,
  );
  const path = join(files.path, `${name}.crt`);
  return { path, signs: `--ca ${path} --ca-key ${join(files.path, `${name}.key`)}` };
}

const textOf = (path) =>
  openssl(`x509 -in ${path} -noout -text -certopt no_validity,no_sigdump,no_serial`);

opensslTest.each([
  ["ECDSA", {}],
  ["RSA", { key: "rsa:2048", hash: " -sha512" }],
  ["Ed25519", { key: "ed25519", hash: "" }],
])("a renewal changes only the validity of a foreign chain with %s", async (_name, options) => {
  const constraints = "nameConstraints=critical,permitted;DNS:ours.test\n";
  const root = foreign("root", null, `${CA}${constraints}1.2.3.4=ASN1:NULL\n`, options);
  const below = foreign("below", "root", CA + BY_SERIAL, { hash: options.hash });
  const leaf = foreign("leaf", "below", `${BY_SERIAL}extendedKeyUsage=clientAuth,codeSigning\n`);
  for (const [{ path }, { signs }] of [
    [root, root],
    [below, root],
    [leaf, below],
  ]) {
    const [text, old] = [textOf(path), new X509Certificate(readFileSync(path))];
    expect(await run(`renew ${signs} ${path}`)).toMatchObject({ code: 0, stderr: "" });
    const renewed = new X509Certificate(readFileSync(path));
    expect([textOf(path), renewed.validFrom === old.validFrom]).toEqual([text, false]);
    expect(new Date(renewed.validTo) - new Date(old.validTo)).toBeGreaterThan(-DAY_MS);
  }
  openssl("verify -no_check_time -check_ss_sig -CAfile root.crt -untrusted below.crt leaf.crt");
  await run(`renew --new-serial ${root.signs} ${root.path}`);
  expect((await run(`verify ${root.signs} ${below.path}`)).stdout).toContain(
    "a different certificate",
  );
});

opensslTest("a certificate of an intermediate authority comes with its chain", async () => {
  foreign("root", null, CA);
  await run(`issue client chained ${foreign("below", "root", CA).signs}`);
  const path = pathOf("client-chained.crt");
  openssl(`verify -no_check_time -CAfile root.crt -untrusted ${path} ${path}`);
});

opensslTest("a renewal that would change the issuer or the algorithm fails", async () => {
  const root = foreign("root", null, CA);
  const below = foreign("below", "root", CA);
  const weak = foreign("weak", "root", "keyUsage=keyAgreement\n", { hash: " -sha1" });
  for (const [line, { path }, error] of [
    [`renew ${below.signs}`, below, "was issued by CN=root and cannot sign itself"],
    ["renew", below, "was issued by CN=root, not by"],
    [`renew ${below.signs}`, root, "is a root CA"],
    [`renew ${root.signs}`, weak, "cannot be renewed with its signature algorithm"],
  ]) {
    const before = readFileSync(path);
    expect(await run(`${line} ${path}`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(error),
    });
    expect(readFileSync(path)).toEqual(before);
  }
  await run(`fix ${root.signs} ${weak.path}`);
  expect(textOf("weak.fixed.crt")).toMatch(/ecdsa-with-SHA256.*Digital Signature, Key Agreement/s);
});

opensslTest(
  "a certificate that moves to another authority gets the chain of that one",
  async () => {
    foreign("root", null, CA);
    const [from, to] = [foreign("from", "root", CA), foreign("to", "root", CA)];
    const leaf = foreign("leaf", "from", BY_SERIAL);
    files.write("leaf.crt", `${readFileSync(leaf.path)}${readFileSync(from.path)}`);
    expect((await run(`renew ${to.signs} ${leaf.path}`)).stderr).toContain(
      "a different CA (CN=to)",
    );
    expect(readFileSync(leaf.path, "utf8").match(/BEGIN/g)).toHaveLength(2);
    openssl("verify -no_check_time -CAfile root.crt -untrusted leaf.crt leaf.crt");
  },
);

test.each([
  ["issue client a/b", "and no slash"],
  ["issue server x --host https://a:1", "is not a host name or IP address"],
  ["issue servant x", "requires a type (server, peer, client or proxy)"],
  ["issue client x --days 0", "--days=0 must be at least 1"],
])("%s is refused and leaves nothing", async (line, why) => {
  const { code, stderr } = await run(line);
  expect(code).toBe(128);
  expect(stderr).toContain(why);
  expect(existsSync(pathOf(`${line.split(" ")[1]}-x.key`))).toBe(false);
});

test("without an authority nothing is issued, and what is damaged or a stranger's is named", async () => {
  const { stderr } = await run("issue client x", "empty");
  expect(stderr).toContain("`cairn cert init` to create a CA");
  const stranger = files.write("stranger.crt", (await makeAuthority("stranger")).cert);
  expect((await run(`verify ${stranger}`)).stdout).toBe(
    "stranger.crt: not signed by the CA; its issuer is CN=stranger\n",
  );
  const text = files.write("text.crt", "nothing");
  expect((await run(`show ${text}`)).stderr).toContain("text.crt: no PEM certificate found");
});

test("in a file with an old and a new CA, the key selects the one that signs", async () => {
  for (const directory of ["old", "new"]) await run("init", directory);
  await run("issue client forgotten", "old");
  const leaf = join(files.path, "old", "client-forgotten.crt");
  const rejected = await run(`verify ${leaf}`, "new");
  expect(rejected.stdout).toContain("a different CA with the same name");
  const roots = ["old", "new"].map((name) => readFileSync(join(files.path, name, "ca.crt")));
  const bundle = files.write("both.crt", roots.join(""));
  expect((await run(`renew --ca ${bundle} ${leaf}`, "new")).code).toBe(0);
  expect((await run(`verify ${leaf}`, "new")).code).toBe(0);
  const withOtherKey = await run(`renew --ca ${bundle} ${leaf}`);
  expect(withOtherKey.stderr).toContain("does not match the certificate");
});

test("a renewal says when the end of the CA shortens a certificate", async () => {
  const renew = async () => (await run(`renew ${files.path}/short/client-a.crt`, "short")).stderr;
  await run("init --days 400", "short");
  await run("issue client a", "short");
  expect(await renew()).toBe("");
  nowMs += 390 * DAY_MS;
  const date = new Date(nowMs + 10 * DAY_MS).toISOString().slice(0, 10);
  expect(await renew()).toContain(`expires with its CA on ${date}`);
  nowMs -= 390 * DAY_MS;
});
