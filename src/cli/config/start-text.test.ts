import { expect, test } from "bun:test";
import { makeConfig, noGivenFlags } from "../../member/settings/index.ts";
import { startText } from "./start-text.ts";

test("a CA for peers makes their certificates mandatory", () => {
  const { config } = makeConfig(noGivenFlags());
  const peers = { "listen-peer-urls": ["https://localhost:1"], "peer-trusted-ca-file": "ca.crt" };
  expect(startText({ ...config, ...peers })).toContain("localhost:1 (client certificate required)");
});
