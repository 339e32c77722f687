// Every source of credentials, used by the executable against stand-ins on loopback. Bundling can break the lazy
// imports of the vendors' libraries, which a test of the sources would not notice.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { createVerify, generateKeyPairSync } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { describeOnLoopback } from "../../support/loopback-only.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { newDirectory, removeServerDirectories } from "../../support/server-process.ts";
import { CloudStandIn } from "./cloud-stand-in.ts";

const ROLE = "arn:aws:iam::123456789012:role/etcd";
const AZURE = "azblob://bucket/etcd?account=myaccount";

function testCredentials() {
  let cloud = null;
  let home = "";
  beforeAll(async () => {
    cloud = await CloudStandIn.start();
  });
  beforeEach(() => {
    home = newDirectory();
    cloud.reset();
  });
  afterAll(() => {
    cloud.stop();
    removeServerDirectories();
  });

  function file(name, content) {
    const path = join(home, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
    return path;
  }

  /** Lists an empty archive. Proxy variables are always set, so each test shows which requests follow them. */
  async function list(address, variables, endpoint = cloud.httpsUrl) {
    const environment = {
      HOME: home,
      NODE_EXTRA_CA_CERTS: file("ca.pem", cloud.authority),
      HTTP_PROXY: cloud.proxyUrl,
      HTTPS_PROXY: cloud.proxyUrl,
      AWS_ENDPOINT_URL_STS: cloud.httpsUrl,
      AZURE_AUTHORITY_HOST: cloud.httpsUrl,
      ...variables,
    };
    const cmd = [...cairnCommand("archive"), "list", address, `--archive-endpoint=${endpoint}`];
    return (await runProgram({ cmd, environment, limitMs: WAIT_MS })).stderr;
  }

  /** Checks that all requests to the store were authorized with the same credentials, fetched once. */
  async function expectUsed(expected, address, variables, tokenRequests = 1) {
    const stderr = await list(address, variables);
    const used = cloud.storeRequests.map(({ headers }) =>
      `${headers.authorization} ${headers["x-amz-security-token"] ?? ""}`
        .replace(/^AWS4-HMAC-SHA256 Credential=(\w+)\/.*Signature=\w+/, "$1")
        .trim(),
    );
    expect([...new Set(used)], stderr).toEqual([expected]);
    expect(cloud.tokenRequests).toHaveLength(tokenRequests);
    // Only HTTPS goes through the proxy, and all of it does.
    expect(new Set(cloud.proxied)).toEqual(new Set([`CONNECT ${new URL(cloud.httpsUrl).host}`]));
    expect(cloud.directHttpsRequests).toBe(0);
    expect(stderr).not.toMatch(/deprecat|warning/i);
    return cloud.tokenRequests.at(-1);
  }

  test("AWS: web identity", async () => {
    const variables = { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "jwt") };
    const { form } = await expectUsed(
      "AssumeRoleWithWebIdentity session",
      "s3://bucket",
      variables,
    );
    expect(form).toMatchObject({ RoleArn: ROLE, WebIdentityToken: "jwt" });
  });

  test("AWS: EKS Pod Identity", async () => {
    const { headers } = await expectUsed("container session", "s3://bucket", {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${cloud.httpUrl}/v1/credentials`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("token", "pod-token"),
    });
    expect(headers.authorization).toBe("pod-token");
  });

  test("AWS: container endpoint of ECS", async () => {
    const variables = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${cloud.httpUrl}/v1/credentials` };
    await expectUsed("container session", "s3://bucket", variables);
  });

  test("AWS: instance role", async () => {
    const variables = {
      AWS_EC2_METADATA_DISABLED: "false",
      AWS_EC2_METADATA_SERVICE_ENDPOINT: cloud.httpUrl,
    };
    const { headers } = await expectUsed("instance session", "s3://bucket", variables, 3);
    expect(headers["x-aws-ec2-metadata-token"]).toBe("imds-token");
  });

  test("AWS: credential_process", async () => {
    const output = file("output", { Version: 1, AccessKeyId: "process", SecretAccessKey: "s" });
    file(".aws/config", `[default]\ncredential_process = cat ${output}\n`);
    await expectUsed("process", "s3://bucket", {}, 0);
  });

  test("AWS: a role that a profile assumes, in the region of the bucket", async () => {
    // The library reads these headers only as cairn has prepared them.
    file(".aws/credentials", "[my base]\naws_access_key_id = base\naws_secret_access_key = s\n");
    file(".aws/config", `[profile etcd]# mine\nrole_arn = ${ROLE}\nsource_profile = my base\n`);
    const address = "s3://bucket?region=cn-north-1";
    const { headers } = await expectUsed("AssumeRole session", address, { AWS_PROFILE: "etcd" });
    expect(headers.authorization).toMatch(/Credential=base\/\d+\/cn-north-1\/sts\//);
  });

  test("AWS: a throttled token service is retried, and a rejection is reported", async () => {
    const variables = { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "jwt") };
    const failure = (status, code) =>
      new Response(`<ErrorResponse><Error><Code>${code}</Code></Error></ErrorResponse>`, {
        status,
      });
    cloud.tokenFailures.push(failure(400, "Throttling"), failure(403, "AccessDenied"));
    expect(await list("s3://bucket", variables)).toMatch(/web identity token: 403 AccessDenied/);
    expect(cloud.tokenRequests).toHaveLength(2);
  });

  test("Google: metadata server", async () => {
    const variables = {
      METADATA_SERVER_DETECTION: "",
      GCE_METADATA_HOST: new URL(cloud.httpUrl).host,
    };
    const { headers } = await expectUsed("Bearer metadata", "gs://bucket", variables);
    expect(headers["metadata-flavor"]).toBe("Google");
  });

  test("Google: service account key", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const GOOGLE_APPLICATION_CREDENTIALS = file("key.json", {
      type: "service_account",
      client_email: "etcd@example.test",
      private_key: privateKey.export({ type: "pkcs8", format: "pem" }),
      token_uri: `${cloud.httpsUrl}/token`,
    });
    const { form } = await expectUsed("Bearer oauth", "gs://bucket", {
      GOOGLE_APPLICATION_CREDENTIALS,
    });
    const [header, claims, signature] = form.assertion.split(".");
    const verifier = createVerify("sha256").update(`${header}.${claims}`);
    expect(verifier.verify(publicKey, signature, "base64url")).toBe(true);
  });

  test("Google: user credentials of gcloud", async () => {
    file(".config/gcloud/application_default_credentials.json", {
      type: "authorized_user",
      client_id: "id",
      client_secret: "secret",
      refresh_token: "refresh",
      token_uri: `${cloud.httpsUrl}/token`,
    });
    expect((await expectUsed("Bearer oauth", "gs://bucket", {})).form.refresh_token).toBe(
      "refresh",
    );
  });

  test("Google: workload identity federation", async () => {
    const GOOGLE_APPLICATION_CREDENTIALS = file("federation.json", {
      type: "external_account",
      audience: "pool",
      subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
      token_url: `${cloud.httpsUrl}/token`,
      credential_source: { file: file("token", "jwt") },
    });
    const { form } = await expectUsed("Bearer oauth", "gs://bucket", {
      GOOGLE_APPLICATION_CREDENTIALS,
    });
    expect(form.subject_token).toBe("jwt");
  });

  test("Azure: workload identity", async () => {
    const { form } = await expectUsed("Bearer oauth", AZURE, {
      AZURE_TENANT_ID: "tenant",
      AZURE_CLIENT_ID: "client",
      AZURE_FEDERATED_TOKEN_FILE: file("token", "jwt"),
    });
    expect(form).toMatchObject({ client_id: "client", client_assertion: "jwt" });
    expect(form.scope).toContain("https://storage.azure.com/.default");
  });

  test("Azure: service principal", async () => {
    const variables = { AZURE_TENANT_ID: "tenant", AZURE_CLIENT_ID: "c", AZURE_CLIENT_SECRET: "s" };
    expect((await expectUsed("Bearer oauth", AZURE, variables)).form.client_secret).toBe("s");
  });

  test("Azure: managed identity of a virtual machine, after transient errors", async () => {
    const variables = {
      AZURE_POD_IDENTITY_AUTHORITY_HOST: cloud.httpUrl,
      AZURE_CLIENT_ID: "client",
    };
    for (const status of [429, 500]) cloud.tokenFailures.push(Response.json({}, { status }));
    const { query } = await expectUsed("Bearer managed", AZURE, variables, 3);
    expect(query).toMatchObject({ client_id: "client", resource: "https://storage.azure.com" });
  });

  test("Azure: managed identity of App Service and Container Apps", async () => {
    const variables = {
      IDENTITY_ENDPOINT: `${cloud.httpUrl}/msi/token`,
      IDENTITY_HEADER: "secret",
    };
    const { headers } = await expectUsed("Bearer managed", AZURE, variables);
    expect(headers["x-identity-header"]).toBe("secret");
  });

  test("Azure: account key and SAS", async () => {
    await list(AZURE, { AZURE_STORAGE_KEY: "a2V5" });
    expect(cloud.storeRequests.at(-1).headers.authorization).toStartWith("SharedKey myaccount:");
    await list(AZURE, { AZURE_STORAGE_SAS_TOKEN: "?sv=1&sig=a%2Bb" });
    expect(cloud.storeRequests.at(-1).query.sig).toBe("a+b");
  });

  /** Returns the address of an archive and the variables that select a service. Each is the stand-in. */
  const SERVICES = {
    "AWS STS": () => [
      "s3://bucket",
      { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: file("token", "jwt") },
    ],
    "AWS's container endpoint": () => [
      "s3://bucket",
      { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${cloud.httpUrl}/v1/credentials` },
    ],
    "AWS's instance metadata": () => [
      "s3://bucket",
      { AWS_EC2_METADATA_DISABLED: "false", AWS_EC2_METADATA_SERVICE_ENDPOINT: cloud.httpUrl },
    ],
    "Google's metadata server": () => [
      "gs://bucket",
      { METADATA_SERVER_DETECTION: "", GCE_METADATA_HOST: cloud.httpUrl },
    ],
    "Google's OAuth service": () =>
      googleFile({
        type: "authorized_user",
        client_id: "id",
        client_secret: "s",
        refresh_token: "r",
        token_uri: `${cloud.httpsUrl}/token`,
      }),
    "Google's STS": () =>
      googleFile({
        type: "external_account",
        audience: "pool",
        subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
        token_url: `${cloud.httpsUrl}/token`,
        credential_source: { file: file("token", "jwt") },
      }),
    "Microsoft Entra ID": () => [
      AZURE,
      { AZURE_TENANT_ID: "tenant", AZURE_CLIENT_ID: "c", AZURE_CLIENT_SECRET: "s" },
    ],
    "Azure's instance metadata": () => [
      AZURE,
      { AZURE_POD_IDENTITY_AUTHORITY_HOST: cloud.httpUrl },
    ],
  };

  function googleFile(content) {
    return ["gs://bucket", { GOOGLE_APPLICATION_CREDENTIALS: file("google.json", content) }];
  }

  function failWith(...statuses) {
    cloud.tokenFailures = statuses.map((status) => new Response("<html>Error</html>", { status }));
  }

  describe.each(Object.keys(SERVICES))("%s", (service) => {
    test("is retried after resets, throttling and server errors", async () => {
      cloud.resets = 2;
      failWith(429, 503, 520);
      expect(await list(...SERVICES[service]())).toContain("no archive was found");
      expect(cloud.tokenFailures).toEqual([]);
    });

    test("is not retried after a rejection", async () => {
      failWith(400, 400);
      expect(await list(...SERVICES[service]())).toContain("400");
      expect([cloud.tokenRequests.length, cloud.storeRequests.length]).toEqual([1, 0]);
    });
  });

  test.each([
    ["Azure's instance metadata", [404, 410]],
    ["AWS's instance metadata", [503, 401]],
  ])("%s is retried after %j", async (service, statuses) => {
    failWith(...statuses);
    expect(await list(...SERVICES[service]())).toContain("no archive was found");
  });

  test("a request to Google's STS that hangs is sent again", async () => {
    cloud.tokenFailures.push(new Promise(() => {}));
    expect(await list(...SERVICES["Google's STS"]())).toContain("no archive was found");
  });

  test("AWS: a credential_process that fails once is run again", async () => {
    const output = file("output", { Version: 1, AccessKeyId: "process", SecretAccessKey: "s" });
    const script = file("script", `mkdir ${home}/ran && exit 1; cat ${output}`);
    file(".aws/config", `[default]\ncredential_process = /bin/sh ${script}\n`);
    await expectUsed("process", "s3://bucket", {}, 0);
  });

  test("AWS: a request to STS is signed with its time after a rejection", async () => {
    file(".aws/credentials", "[base]\naws_access_key_id = base\naws_secret_access_key = s\n");
    file(".aws/config", `[default]\nrole_arn = ${ROLE}\nsource_profile = base\n`);
    const body = "<ErrorResponse><Error><Code>SignatureDoesNotMatch</Code></Error></ErrorResponse>";
    const date = "Sun, 01 Jan 2040 00:00:01 GMT";
    cloud.tokenFailures.push(new Response(body, { status: 403, headers: { date } }));
    const { headers } = await expectUsed("AssumeRole session", "s3://bucket", {}, 2);
    expect(headers["x-amz-date"]).toStartWith("20400101");
  });

  test("a file that cannot be read does not lead to another identity", async () => {
    file(".aws/credentials/file", "");
    file(".config/gcloud/application_default_credentials.json/file", "");
    for (const service of ["AWS's container endpoint", "Google's metadata server"]) {
      expect(await list(...SERVICES[service]())).toContain("is a directory");
    }
    expect(cloud.tokenRequests).toEqual([]);
  });

  test("without credentials, the error says how to provide them", async () => {
    expect(await list("s3://bucket", {})).toContain("no credentials for S3: set");
    expect(await list("gs://bucket", {})).toContain("set GOOGLE_APPLICATION_CREDENTIALS");
    for (const service of Object.keys(SERVICES).filter((name) => name.includes("metadata"))) {
      failWith(400);
      expect(await list(...SERVICES[service]())).toMatch(/no credentials for [\w ]+: set/);
    }
    expect(cloud.storeRequests).toEqual([]);
  });

  const KEYS = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b" };

  test("NO_PROXY exempts the store from the proxy", async () => {
    const stderr = await list("s3://bucket", { ...KEYS, NO_PROXY: "127.0.0.1" });
    expect(stderr).toContain("no archive was found");
    expect(cloud.proxied).toEqual([]);
    expect(cloud.directHttpsRequests).toBeGreaterThan(0);
  });

  test("virtual-hosted addressing puts the bucket into the host name", async () => {
    await list("s3://bucket/etcd?addressing=virtual", KEYS, "http://localhost:1");
    expect(cloud.proxied[0]).toMatch(/^GET http:\/\/bucket\.localhost:1\/(etcd\/|\?)/);
  });

  test("an untrusted certificate is reported with a remedy", async () => {
    const stderr = await list("s3://bucket", { ...KEYS, NODE_EXTRA_CA_CERTS: "" });
    expect(stderr).toContain("NODE_EXTRA_CA_CERTS=FILE");
  });
}

long.describe("credentials", () => {
  describeOnLoopback(import.meta.path, "of every cloud", testCredentials);
});
