import { expect, test } from "bun:test";
import { Writable } from "node:stream";
import { sizedResponse } from "../fetch/sized-response.ts";
import { ByteBudget } from "../http2/index.ts";
import { sendAnswer } from "./http1-answer.ts";

test("a small response counts as unread until the socket has taken it", async () => {
  const blocked = Object.assign(new Writable({ write() {} }), { setHeader() {}, writeHead() {} });
  const answers = new ByteBudget().open();
  await sendAnswer(blocked, sizedResponse("small", 200, {}), false, answers);
  expect(answers.bytes).toBe(5);
  blocked.emit("close");
  expect(answers.bytes).toBe(0);
});
