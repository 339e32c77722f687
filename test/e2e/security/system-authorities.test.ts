import { afterAll, expect } from "bun:test";
import { cairnBinary, cairnCommand } from "../../support/cairn-command.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";

const [files, system] = [new CertificateDirectory(), new CertificateDirectory()];
afterAll(() => {
  removeServerDirectories();
  files.remove();
  system.remove();
});

// The behavior is an option of the executable, which a run from the sources lacks.
needs({ "the executable": cairnBinary() !== null }).test(
  "the system's authorities are trusted unless a CA file is given",
  async () => {
    const [company, other] = [await makeAuthority("company"), await makeAuthority("other")];
    system.write("company.crt", company.cert);
    const environment = { SSL_CERT_DIR: system.path };
    const otherCa = files.write("other.pem", other.cert);
    const identity = async (authority, name) => {
      const { cert, key } = await authority.issue(name);
      return [files.write(`${name}.crt`, cert), files.write(`${name}.key`, key)];
    };
    const server = await identity(company, "server");
    const url = `https://127.0.0.1:${await freePort()}`;
    const flags = [
      ...(await memberFlags()),
      `--listen-client-urls=${url}`,
      `--cert-file=${server[0]}`,
      `--key-file=${server[1]}`,
      `--trusted-ca-file=${otherCa}`,
    ];
    const member = await start(flags, environment);
    const put = ([cert, key], ...more) => {
      const connection = [`--endpoints=${url}`, `--cert=${cert}`, `--key=${key}`, ...more];
      const cmd = [...cairnCommand("ctl"), ...connection, "put", "a", "b"];
      return runProgram({ cmd, environment, limitMs: WAIT_MS });
    };
    try {
      const client = await identity(other, "client");
      expect((await put(client)).stdout).toBe("OK\n");
      const rejected = await Promise.all([
        put(client, `--cacert=${otherCa}`, "--command-timeout=1s"),
        put(server, "--command-timeout=1s"),
      ]);
      expect(rejected.map(({ code }) => code)).toEqual([1, 1]);
    } finally {
      member.signal("SIGKILL");
      await member.ended;
    }
  },
);
