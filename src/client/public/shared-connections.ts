/**
 * Lets the clients of an opened store share their connections, so that a program can open it for every request and
 * never close it. A connection belongs to a set of credentials, and is closed with its last client.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { EmbeddedLink } from "../calls/options.ts";
import type { EtcdClient } from "../etcd-client.ts";
import { BorrowedClient } from "./borrowed-client.ts";
import type { CheckedArguments, NewClient } from "./connect.ts";
import { Kv } from "./kv.ts";
import { Scope } from "./scope.ts";

type Reporter = (url: string, failure: string | null) => void;

interface Connection {
  readonly root: Scope;
  readonly reporters: Set<Reporter>;
  /** The latest report, for the clients that join later. */
  state: Parameters<Reporter> | null;
  clientCount: number;
}

export class SharedConnections {
  readonly #connections = new Map<string, Connection>();
  readonly #link: EmbeddedLink;

  constructor(link: EmbeddedLink) {
    this.#link = link;
  }

  connect(newClient: NewClient, { settings, options }: CheckedArguments): Kv {
    const { user, token, idempotencyKeys } = settings;
    const password = settings.currentPassword?.() ?? settings.password;
    const key = JSON.stringify([user, password, token, idempotencyKeys]);
    const connection =
      this.#connections.get(key) ??
      newConnection((onConnectionChange) => newClient({ ...settings, onConnectionChange }));
    const { root, reporters } = connection;
    const kv = new Kv(new BorrowedClient(root.etcd), options, root);
    this.#connections.set(key, connection);
    this.#link.observers?.add(root.etcd.observed!);
    connection.clientCount++;
    const report = settings.onConnectionChange!;
    if (options.onConnection !== undefined) {
      reporters.add(report);
      if (connection.state !== null) report(...connection.state);
    }
    const closeClient = kv.close.bind(kv);
    let closed: Promise<void> | undefined;
    kv.close = () => {
      closed ??= closeClient().finally(() => {
        reporters.delete(report);
        if (--connection.clientCount > 0) return undefined;
        this.#connections.delete(key);
        this.#link.observers?.delete(root.etcd.observed!);
        return root.close();
      });
      return closed;
    };
    return kv;
  }
}

function newConnection(newClient: (report: Reporter) => EtcdClient): Connection {
  const client = newClient((...state) => {
    connection.state = state;
    for (const report of connection.reporters) report(...state);
  });
  const root = new Scope(client, EMPTY_BYTES, Number.POSITIVE_INFINITY);
  const connection: Connection = { root, reporters: new Set(), state: null, clientCount: 0 };
  return connection;
}
