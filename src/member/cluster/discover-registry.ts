/**
 * Finds the members of a new cluster through another cluster (--discovery-endpoints). The token's
 * prefix holds the cluster size, and each member registers itself there. The first members to
 * register form the cluster; any beyond its size are refused. Keys and values are etcd's, so that
 * members of both programs find each other.
 */
import { posix } from "node:path";
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { rangeOfPrefix, utf8, utf8Text } from "../../base/bytes.ts";
import type { Client } from "../../client/index.ts";
import { type Clock, type Logger, pause } from "../../io/index.ts";
import { hexId } from "../../state/cluster/index.ts";

export interface RegistryQuestion {
  readonly client: Client;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly token: string;
  readonly memberId: bigint;
  /** Own entry in the form of --initial-cluster: name=url for each URL. */
  readonly self: string;
  readonly requestTimeoutMs: number;
  /** Returns why the member must not take a place in a cluster of this size. It is skipped if the member has one. */
  readonly check: (size: number) => Promise<string | null>;
}

/** Reason why the member cannot join the cluster. */
export class DiscoveryFailure extends Error {
  override name = "DiscoveryFailure";
}

const RETRY_FIRST_MS = 2000;
const RETRY_MS_MAX = 256_000;

interface Found {
  readonly revision: number;
  /** Registered members by key, in order of registration. */
  readonly members: ReadonlyMap<string, string>;
}

/**
 * Registers the member and returns the text for --initial-cluster. Waits without limit until the
 * cluster is complete. Throws DiscoveryFailure.
 */
export async function joinRegistry(question: RegistryQuestion): Promise<string> {
  const { logger, memberId, self } = question;
  const key = `${prefixOf(question)}/members/${hexId(memberId)}`;
  const size = await persist(question, "cluster status check", () => clusterSize(question));
  const { members } = await persist(question, "cluster status check", () => registered(question));
  if (!members.has(key)) {
    if (members.size >= size) throw full();
    const problem = await question.check(size);
    if (problem !== null) throw new DiscoveryFailure(problem);
  }
  await persist(question, "register member itself", () =>
    question.client.kv.put(
      { key: utf8(key), value: utf8(self) },
      { timeoutMs: question.requestTimeoutMs },
    ),
  );
  logger.info("register member itself successfully", { memberKey: key, memberInfo: self });
  for (;;) {
    const found = await persist(question, "cluster status check", () => registered(question));
    const first = [...found.members].slice(0, size);
    if (first.length === size) {
      // Other members may have registered at the same moment and taken the last places.
      if (!first.some(([name]) => name === key)) throw full();
      return first.map(([, text]) => text).join();
    }
    logger.info("waiting for peers from discovery service", {
      clusterSize: size,
      "found-peers": first.length,
    });
    await nextChange(question, found.revision + 1);
  }
}

function full(): DiscoveryFailure {
  return new DiscoveryFailure("discovery: cluster is full");
}

/** Like etcd, it cleans the token as a path. */
function prefixOf({ token }: RegistryQuestion): string {
  return posix.join("/_etcd/registry", token).replace(/\/$/, "");
}

async function clusterSize(question: RegistryQuestion): Promise<number> {
  const key = utf8(`${prefixOf(question)}/_config/size`);
  const { kvs } = await question.client.kv.range({ key }, { timeoutMs: question.requestTimeoutMs });
  if (kvs.length === 0) throw new DiscoveryFailure("discovery: size key not found");
  const size = utf8Text(kvs[0]!.value);
  if (!/^\+?0*[1-9]\d{0,8}$/.test(size)) throw new DiscoveryFailure("discovery: size key is bad");
  return Number(size);
}

async function registered(question: RegistryQuestion): Promise<Found> {
  const key = utf8(`${prefixOf(question)}/members/`);
  const range = rangeOfPrefix(key);
  const options = { timeoutMs: question.requestTimeoutMs };
  const { kvs, header } = await question.client.kv.range(range, options);
  kvs.sort((a, b) => a.create_revision - b.create_revision);
  const texts = kvs.map((pair) => [utf8Text(pair.key), utf8Text(pair.value).trim()] as const);
  const members = new Map(texts.filter(([, text]) => text.includes("=")));
  return { revision: header?.revision ?? 0, members };
}

function nextChange(question: RegistryQuestion, revision: number): Promise<void> {
  const key = utf8(`${prefixOf(question)}/members/`);
  return new Promise((resolve) => {
    const request = { ...rangeOfPrefix(key), start_revision: revision };
    const watch = question.client.watch.watch(request, {
      onResponse: ({ events, canceled }) => {
        if (events.length > 0 || canceled) watch.cancel();
      },
      onEnd: () => resolve(),
    });
  });
}

/** Repeats a request to a service that does not answer, with growing pauses. */
async function persist<Answer>(
  { clock, logger }: RegistryQuestion,
  reason: string,
  ask: () => Promise<Answer>,
): Promise<Answer> {
  for (let retries = 0; ; retries++) {
    try {
      return await ask();
    } catch (error) {
      if (error instanceof DiscoveryFailure) throw error;
      const pauseMs = backoffDelayMs(retries, RETRY_FIRST_MS, RETRY_MS_MAX);
      const fields = { reason, backoff: `${pauseMs / 1000}s`, error: (error as Error).message };
      logger.warn("retry connecting to discovery service", fields);
      await pause(clock, pauseMs);
    }
  }
}
