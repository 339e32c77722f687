/** Listeners with certificates for tests, and clients that call them; all gone after each test. */
import { afterAll, afterEach, beforeAll } from "bun:test";
import * as http2 from "node:http2";
import * as tls from "node:tls";
import {
  type Authority,
  CertificateDirectory,
  type Leaf,
  makeAuthority,
} from "../../../test/support/certificates.ts";
import {
  envelope,
  type Fixture,
  rangeMessage,
  rawCall,
  startFixture,
} from "../../../test/support/grpc-fixture.ts";
import type { CallContext } from "../../api/index.ts";
import { type LogFields, silentLogger } from "../../io/index.ts";
import { SteppedClock } from "../../io/testing/stepped-clock.ts";
import type { TlsFiles } from "../index.ts";

export const RANGE = "/etcdserverpb.KV/Range";

export class TlsServers {
  readonly directory = new CertificateDirectory();
  authority!: Authority;
  client!: Leaf;
  /** A certificate and a key for the server. */
  files!: TlsFiles;
  /** The file of the authority's certificate. */
  ca!: string;
  /** Contexts of the calls that were served. */
  readonly contexts: CallContext[] = [];
  /** And errors, since the last start. */
  readonly warnings: [string, LogFields | undefined][] = [];
  readonly cleanups: (() => unknown)[] = [];

  async prepare(): Promise<void> {
    this.authority = await makeAuthority();
    this.client = await this.authority.issue("alice");
    this.ca = this.directory.write("ca.pem", this.authority.cert);
    this.files = this.write("server", await this.authority.issue("server"));
  }

  write(name: string, { cert, key }: Leaf): TlsFiles {
    return {
      certFile: this.directory.write(`${name}.pem`, cert),
      keyFile: this.directory.write(`${name}.key`, key),
    };
  }

  async start(files: TlsFiles, options: object = {}): Promise<Fixture> {
    this.warnings.length = 0;
    const warn = (text: string, fields?: LogFields) => this.warnings.push([text, fields]);
    const fixture = await startFixture(
      {
        range: (_request, call) => {
          this.contexts.push(call.context);
          call.succeed({ count: 1 });
        },
      },
      {
        url: "https://127.0.0.1:0",
        tls: files,
        logger: { ...silentLogger, warn, error: warn },
        ...options,
      },
    );
    const { listener } = fixture;
    this.cleanups.push(() => {
      const stopped = listener.stop(0);
      return listener.clock instanceof SteppedClock
        ? listener.clock.advanceDuring(stopped)
        : stopped;
    });
    return fixture;
  }

  /** Makes a call and returns its result: "served" or "refused". */
  async call(port: number, options: tls.ConnectionOptions = {}): Promise<string> {
    const session = http2.connect(`https://localhost:${port}`, {
      createConnection: () => this.connect(port, { ALPNProtocols: ["h2"], ...options }),
    });
    this.cleanups.push(() => session.destroy());
    const failed = new Promise<string>((resolve) => {
      session.on("error", () => resolve("refused"));
      session.on("close", () => resolve("refused"));
    });
    const reply = rawCall(session, RANGE, [envelope(rangeMessage("k"))]).then(
      (answer) => (answer.code === "0" ? "served" : "refused"),
      () => "refused",
    );
    return Promise.race([failed, reply]);
  }

  connect(port: number, options: tls.ConnectionOptions = {}): tls.TLSSocket {
    const where = { host: "127.0.0.1", port, servername: "localhost" };
    return tls.connect({ ...where, ca: this.authority.cert, ...options });
  }

  async cleanUp(): Promise<void> {
    for (const cleanup of this.cleanups.splice(0).reverse()) await cleanup();
  }
}

export function useTlsServers(): TlsServers {
  const servers = new TlsServers();
  beforeAll(() => servers.prepare());
  afterEach(() => servers.cleanUp());
  afterAll(() => servers.directory.remove());
  return servers;
}
