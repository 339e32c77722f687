// A storm of TLS handshakes: how it is paced, and who is given up.

import { expect, test } from "bun:test";
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { Handshakes } from "./handshakes.ts";

const TIMEOUT_MS = 10_000;

/** Turns come when the test says so. */
class TurnClock extends SimClock {
  readonly turns: (() => void)[] = [];

  override soon(fire: () => void): void {
    this.turns.push(fire);
  }
}

function storm(count: number) {
  const clock = new TurnClock(0);
  const begun: Socket[] = [];
  const givenUp: Socket[] = [];
  const handshakes = new Handshakes(clock, TIMEOUT_MS, (socket) => givenUp.push(socket));
  const sockets = Array.from({ length: count }, () =>
    Object.assign(new EventEmitter(), { destroyed: false }),
  ) as unknown as Socket[];
  for (const socket of sockets) handshakes.join(socket, () => begun.push(socket));
  const finish = (socket: Socket) => handshakes.finish(socket as TLSSocket);
  return { clock, handshakes, sockets, begun, givenUp, finish };
}

test("a few handshakes begin in each turn, in order, and none whose client has gone", () => {
  const { clock, sockets, begun } = storm(1000);
  Object.assign(sockets[1]!, { destroyed: true });
  let turns = 0;
  for (; clock.turns.length > 0; turns++) {
    const before = begun.length;
    expect(clock.turns).toHaveLength(1);
    clock.turns.shift()!();
    expect(begun.length - before).toBeLessThanOrEqual(4);
  }
  expect(turns).toBe(250);
  expect(begun).toEqual(sockets.filter((socket) => !socket.destroyed));
});

test("a silent client is given up in time", () => {
  const { clock, sockets, givenUp, finish } = storm(2);
  clock.turns.shift()!();
  finish(sockets[0]!);
  clock.advance(TIMEOUT_MS - 1);
  expect(givenUp).toEqual([]);
  clock.advance(1);
  expect(givenUp).toEqual([sockets[1]!]);
});

test("a slow one has more time while others finish, but not for ever", () => {
  const { clock, sockets, givenUp, finish } = storm(2);
  clock.turns.shift()!();
  let elapsedMs = 0;
  for (; givenUp.length === 0 && elapsedMs < 100 * TIMEOUT_MS; elapsedMs += 500) {
    finish(sockets[0]!);
    clock.advance(500);
  }
  expect(elapsedMs).toBe(6 * TIMEOUT_MS);
});
