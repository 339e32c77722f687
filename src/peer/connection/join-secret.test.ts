import { expect, mock, test } from "bun:test";
import { createHmac } from "node:crypto";
import { EventEmitter } from "node:events";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { NOT_A_MEMBER } from "../wire/http-head.ts";
import { checkJoinSecret, SecretExchange } from "./join-secret.ts";

const REQUIRED = { secrets: ["a"], isOptional: false };
const DIFFERENT = "it has a different join secret";
const MISSING = "it has no join secret";
const head = (status, ...fields) => [`HTTP/1.1 ${status}`, ...fields, "", ""].join("\r\n");
const FINAL = `${head(200)}body`;

/** The proof that released members send and expect. */
const proofOf = (side, nonces) =>
  createHmac("sha256", "a").update(`cairn ${side} ${nonces}`).digest("hex");

function newSocket() {
  const written = [];
  return Object.assign(new EventEmitter(), {
    write: (bytes) => written.push(bytes),
    take: () => Buffer.concat(written.splice(0)).toString(),
    destroy: mock(),
  });
}

function newCaller(join) {
  const socket = newSocket();
  const exchange = new SecretExchange(join, socket);
  /** Returns the first error, or else the text that the exchange passes on. */
  const receive = (text, chunkBytes = text.length) => {
    let passed = "";
    for (let at = 0; at < text.length; at += chunkBytes) {
      const result = exchange.receive(Buffer.from(text.slice(at, at + chunkBytes)));
      if ("reason" in result) return result.reason;
      passed += Buffer.from(result);
    }
    return passed;
  };
  return { socket, receive, headers: new Map(exchange.fields) };
}

function newReceiver(join, headers = new Map([["cairn-nonce", "n"]]), clock = new SimClock()) {
  const socket = newSocket();
  const verdicts = [];
  checkJoinSecret(join, clock, headers, socket, (verdict) => verdicts.push(verdict));
  const challenge = socket.take();
  const nonces = `n ${/cairn-nonce: (\w+)/.exec(challenge)?.[1]}`;
  const receive = (text) => socket.emit("data", Buffer.from(text));
  return { socket, clock, verdicts, challenge, nonces, receive };
}

test.each([1, 1000])(
  "each side needs a common secret unless it is optional (chunks of %d)",
  (size) => {
    const joins = ["a", "b", "ba", "cdea"].flatMap((letters) =>
      [false, true].map((isOptional) => ({ secrets: [...letters], isOptional })),
    );
    for (const own of [undefined, ...joins]) {
      expect(newCaller(own).receive(FINAL, size)).toBe(own?.isOptional === false ? MISSING : FINAL);
      for (const other of joins) {
        const hasCommon = other.secrets.some((secret) => own?.secrets.includes(secret));
        const caller = newCaller(own);
        const receiver = newReceiver(other, caller.headers);
        expect(caller.receive(receiver.challenge, size)).toBe("");
        const proofs = caller.socket.take();
        for (const chunk of size === 1 ? proofs : [proofs]) receiver.receive(chunk);
        receiver.receive("later data\n");
        expect(receiver.verdicts).toEqual([hasCommon || other.isOptional]);
        const proof = receiver.socket.take();
        expect(proof !== "").toBe(hasCommon);
        const trusts = hasCommon || own?.isOptional !== false;
        expect(caller.receive(proof + FINAL, size)).toBe(trusts ? FINAL : DIFFERENT);
      }
    }
  },
);

test("a receiver accepts only a caller's proof for this connection, among the first four", () => {
  const replayed = proofOf("caller", newReceiver(REQUIRED).nonces);
  const cases = [
    [(nonces) => `x,x,x,${proofOf("caller", nonces)}`, true],
    [(nonces) => `x,x,x,x,${proofOf("caller", nonces)}`, false],
    [(nonces) => `${"x".repeat(1024)},${proofOf("caller", nonces)}`, false],
    [(nonces) => proofOf("caller", nonces).slice(0, -1), false],
    [(nonces) => proofOf("receiver", nonces), false],
    [() => replayed, false],
    [() => "", false],
  ];
  for (const [lineOf, isAccepted] of cases) {
    const { socket, nonces, receive, verdicts } = newReceiver(REQUIRED);
    expect(nonces).toMatch(/^n [0-9a-f]{32}$/);
    receive(`${lineOf(nonces)}\n`);
    const response = head("100 Continue", `cairn-proof: ${proofOf("receiver", nonces)}`);
    expect([verdicts, socket.take()]).toEqual([[isAccepted], isAccepted ? response : ""]);
  }
});

test("a caller accepts only a receiver's proof for this connection", () => {
  const otherNonce = newCaller(REQUIRED).headers.get("cairn-nonce");
  const cases = [
    ["receiver", null, FINAL],
    ["caller", null, DIFFERENT],
    ["receiver", otherNonce, DIFFERENT],
  ];
  for (const [side, nonce, expected] of cases) {
    const { headers, receive } = newCaller(REQUIRED);
    const proof = proofOf(side, `${nonce ?? headers.get("cairn-nonce")} n`);
    const interim = head(100, "cairn-nonce: n") + head(100, `cairn-proof: ${proof}`);
    expect(receive(interim + FINAL)).toBe(expected);
  }
});

test.each([
  [head(502), "HTTP status 502"],
  [head(504), "HTTP status 504"],
  [head(404), NOT_A_MEMBER],
  [head(404, "X-Server-From: 1"), MISSING],
  ["SSH-2.0", "the response is not HTTP"],
])("a caller that receives %j reports: %s", (response, error) => {
  expect(newCaller(REQUIRED).receive(response)).toBe(error);
});

test("a receiver waits for at most 1,024 bytes and 10 seconds", () => {
  const [slow, verbose] = [newReceiver(REQUIRED), newReceiver(REQUIRED)];
  for (const { receive, clock, verdicts, socket } of [slow, verbose]) {
    receive(`${"é".repeat(511)}x`);
    clock.advance(9999);
    expect([verdicts, socket.destroy.mock.calls]).toEqual([[], []]);
  }
  verbose.receive("x");
  for (const { clock } of [slow, verbose]) clock.advance(1);
  expect([slow.verdicts, slow.socket.destroy.mock.calls.length]).toEqual([[], 1]);
  expect([verbose.verdicts, verbose.socket.destroy.mock.calls.length]).toEqual([[false], 0]);
});

test("a failed connection is closed, and its timer does not keep the process alive", () => {
  const unref = mock();
  const { socket } = newReceiver(REQUIRED, undefined, { setTimer: () => ({ unref }) });
  socket.emit("error", new Error("reset"));
  expect(socket.destroy).toHaveBeenCalled();
  expect(unref).toHaveBeenCalled();
});
