// Runs pods as processes on loopback, with the commands, variables and volumes of their manifests. It needs a network
// namespace of its own, because pods use fixed ports, and the right to mount, because they get a private /etc/hosts.
//
// Each pod has a new address in 127.1.0.0/16, which replaces 0.0.0.0 in its settings. Each volume is a directory, which
// replaces its mount path. Security contexts, resource limits, liveness probes and services are not emulated.

import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PREVIOUS_VERSION } from "../../../src/base/version.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { NO_METADATA_SERVICES } from "../../support/no-metadata-services.ts";
import { referenceProgram } from "../../support/reference.ts";
import { runProgram } from "../../support/run-program.ts";
import { previousProgram } from "./previous-release.ts";

/** The arguments are the directories of the node and of the pod, and then the command. */
const MOUNT = `mount --bind "$0/hosts" /etc/hosts && mount --bind /dev/null /etc/resolv.conf &&
  mount -t tmpfs none /var/run && mkdir -p /var/run/secrets/kubernetes.io &&
  ln -s "$1" /var/run/secrets/kubernetes.io/serviceaccount && shift && exec "$@"`;
const RESTART_MS = 1000;

export class LoopbackNode {
  readonly directory = mkdtempSync(join(tmpdir(), "cairn-node-"));
  readonly #pods = [];
  readonly #addresses = new Map([["localhost", "127.0.0.1"]]);
  readonly #api;

  /**
   * `api` has the `url` and the `ca` of the API server. Its `lookUp(kind, name)` resolves to a Secret, ConfigMap or
   * PersistentVolumeClaim, and its `tokenOf(name)` to the token of a service account.
   */
  constructor(api) {
    this.#api = api;
    this.#writeHosts();
  }

  start(manifest) {
    const number = this.#pods.length + 1;
    const address = `127.1.${number >> 7}.${(number & 127) + 1}`;
    const { hostname, subdomain } = manifest.spec;
    if (subdomain !== undefined) {
      this.#addresses.set(
        `${hostname}.${subdomain}.${manifest.metadata.namespace}.svc.cluster.local`,
        address,
      );
      this.#writeHosts();
    }
    const pod = new PodProcess(manifest, address, this.directory, this.#api);
    this.#pods.push(pod);
    return pod;
  }

  logs() {
    return this.#pods
      .slice(-8)
      .map((pod) => `--- ${pod.name}\n${pod.log().slice(-1500)}`)
      .join("\n");
  }

  async remove() {
    await Promise.all(this.#pods.map((pod) => pod.stop(0)));
    rmSync(this.directory, { recursive: true, force: true });
  }

  #writeHosts() {
    const lines = [...this.#addresses].map(([name, address]) => `${address} ${name}\n`);
    // Overwriting in place keeps the file complete for running lookups. Padding covers a longer previous version.
    writeFileSync(join(this.directory, "hosts"), lines.join("").padEnd(4096, "\n"), {
      flag: this.#addresses.size > 1 ? "r+" : "w",
    });
  }
}

class PodProcess {
  /** Running, Succeeded or Failed. */
  phase = "Running";
  /** Resolves to the last exit code when no container runs any more. */
  readonly ended;
  readonly address;
  readonly name;
  readonly #manifest;
  readonly #nodeDirectory;
  readonly #directory;
  readonly #api;
  #child = null;
  #isStopping = false;

  constructor(manifest, address, nodeDirectory, api) {
    this.#manifest = manifest;
    this.name = manifest.metadata.name;
    this.address = address;
    this.#nodeDirectory = nodeDirectory;
    this.#directory = mkdtempSync(join(nodeDirectory, `${this.name}-`));
    this.#api = api;
    writeFileSync(this.#logPath, "");
    this.ended = this.#run();
  }

  get #logPath() {
    return join(this.#directory, "log");
  }

  log() {
    return readFileSync(this.#logPath, "utf8");
  }

  async isReady() {
    const [{ readinessProbe, ports }] = this.#manifest.spec.containers;
    if (this.phase !== "Running" || this.#isStopping) return false;
    if (readinessProbe?.httpGet === undefined) return true;
    const { path, port } = readinessProbe.httpGet;
    const { containerPort } = ports.find(({ name }) => name === port);
    const options = { signal: AbortSignal.timeout(5000), keepalive: false };
    const response = await fetch(`http://${this.address}:${containerPort}${path}`, options).catch(
      () => null,
    );
    return response?.status === 200;
  }

  /** Runs a command in the first container, like `kubectl exec`. */
  async exec(command) {
    const { cmd, env } = await this.#resolve({ ...this.#manifest.spec.containers[0], command });
    return await runProgram({ cmd, environment: env, limitMs: WAIT_MS });
  }

  async stop(graceSeconds = this.#manifest.spec.terminationGracePeriodSeconds ?? 30) {
    this.#isStopping = true;
    this.#child?.kill("SIGTERM");
    const timer = setTimeout(() => this.#child?.kill("SIGKILL"), graceSeconds * 1000);
    await this.ended;
    clearTimeout(timer);
  }

  async #run() {
    const { initContainers = [], containers, restartPolicy = "Always" } = this.#manifest.spec;
    let code = 0;
    for (const container of [...initContainers, ...containers]) {
      if (code === 0) code = await this.#runContainer(container);
    }
    while (restartPolicy === "Always" && !this.#isStopping) {
      await Bun.sleep(RESTART_MS);
      await this.#runContainer(containers[0]);
    }
    this.phase = code === 0 ? "Succeeded" : "Failed";
    return code;
  }

  async #runContainer(container) {
    const log = openSync(this.#logPath, "a");
    try {
      const options = await this.#resolve(container);
      if (this.#isStopping) return 1;
      this.#child = Bun.spawn({ ...options, stdin: "ignore", stdout: log, stderr: log });
      return await this.#child.exited;
    } catch (error) {
      writeFileSync(log, `the container did not start: ${error.message}\n`);
      return 1;
    } finally {
      closeSync(log);
    }
  }

  /** Returns the command, the variables and the working directory of a container's process. */
  async #resolve(container) {
    const mounts = [];
    for (const { name, mountPath } of container.volumeMounts ?? []) {
      mounts.push([new RegExp(`(?<=^|=|file://)${mountPath}(?=/|$)`), await this.#volume(name)]);
    }
    const localize = (text) =>
      mounts
        .reduce((result, [path, own]) => result.replace(path, own), text)
        .replaceAll("0.0.0.0", this.address);
    const variables = await this.#variables(container);
    const words = container.command.map((word) => localize(expand(word, variables)));
    const env = Object.fromEntries(
      Object.entries(variables).map(([name, value]) => [name, localize(value)]),
    );
    return {
      cmd: [
        "unshare",
        "--mount",
        "sh",
        "-c",
        MOUNT,
        this.#nodeDirectory,
        this.#directory,
        ...programOf(container.image, words),
      ],
      env: { PATH: process.env.PATH, ...env, ...(await this.#account()), ...NO_METADATA_SERVICES },
      cwd: container.workingDir === undefined ? this.#directory : localize(container.workingDir),
    };
  }

  /** Writes the files of the pod's service account, and returns the variables that name the API server. */
  async #account() {
    const { automountServiceAccountToken, serviceAccountName } = this.#manifest.spec;
    if (!automountServiceAccountToken) return {};
    writeFileSync(join(this.#directory, "ca.crt"), this.#api.ca);
    writeFileSync(join(this.#directory, "token"), await this.#api.tokenOf(serviceAccountName));
    const { hostname, port } = new URL(this.#api.url);
    return { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port };
  }

  async #variables({ envFrom = [], env = [] }) {
    const variables = {};
    for (const { configMapRef, secretRef } of envFrom) {
      const found = configMapRef
        ? (await this.#api.lookUp("ConfigMap", configMapRef.name)).data
        : await this.#secret(secretRef.name);
      Object.assign(variables, found);
    }
    for (const { name, value = "", valueFrom: { fieldRef, secretKeyRef } = {} } of env) {
      if (secretKeyRef)
        variables[name] =
          (await this.#secret(secretKeyRef.name, secretKeyRef.optional))[secretKeyRef.key] ?? "";
      else if (fieldRef)
        variables[name] = { "metadata.name": this.name, "status.podIP": this.address }[
          fieldRef.fieldPath
        ];
      else variables[name] = expand(value, variables);
    }
    return variables;
  }

  async #secret(name, isOptional = false) {
    const { data } = await this.#api.lookUp("Secret", name);
    if (data === undefined && !isOptional) throw new Error(`the secret ${name} is missing`);
    return Object.fromEntries(Object.entries(data ?? {}).map(([key, value]) => [key, atob(value)]));
  }

  async #volume(name) {
    const {
      secret,
      persistentVolumeClaim: claim,
      hostPath,
    } = this.#manifest.spec.volumes.find((each) => each.name === name);
    let path = join(this.#directory, name);
    if (hostPath) path = join(this.#nodeDirectory, hostPath.path);
    if (claim) {
      const { metadata } = await this.#api.lookUp("PersistentVolumeClaim", claim.claimName);
      path = join(this.#nodeDirectory, metadata.uid);
    }
    const isNew = mkdirSync(path, { recursive: true }) !== undefined;
    const files = secret && isNew ? await this.#secret(secret.secretName, secret.optional) : {};
    for (const [key, text] of Object.entries(files)) writeFileSync(join(path, key), text);
    return path;
  }
}

function expand(text, variables) {
  return text.replace(/\$\((\w+)\)/g, (whole, name) => variables[name] ?? whole);
}

/** cairn's image has only cairn. In other images, `etcd` is the real etcd and other programs are this machine's. */
function programOf(image, [program, ...words]) {
  if (!image.startsWith("cairn:"))
    return [program === "etcd" ? referenceProgram("etcd") : program, ...words];
  const role = program === "cairn" ? words.shift() : { etcd: "server", etcdctl: "ctl" }[program];
  if (role === undefined) throw new Error(`the image has no ${program}`);
  const version = image.slice("cairn:v".length);
  if (version === PREVIOUS_VERSION) return [previousProgram(), role, ...words];
  return [...cairnCommand(role), ...words];
}
