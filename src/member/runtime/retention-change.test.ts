import { expect, test } from "bun:test";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { newTestCall } from "../../server/testing/test-call.ts";
import { makeConfig } from "../settings/config.ts";
import { noGivenFlags } from "../settings/given-flags.ts";
import { runtimeSettings } from "./runtime-settings.ts";

test.each([
  ["0", "retention=1000 mode=revision mode= retention=", null],
  ["0", "mode=revision retention=2 retention= mode=", null],
  ["0", "mode=revision retention=2 mode= retention=", null],
  ["0", "retention=5 mode=revision", null],
  ["0", "retention=4 mode=revision", "from 4 hours into 4 revisions"],
  ["24", "mode=revision", "from 24 hours into 24 revisions"],
])("after five writes with a retention flag of %s: %s", (flag, steps, error) => {
  const config = { ...makeConfig(noGivenFlags()).config, "auto-compaction-retention": flag };
  const settings = runtimeSettings(config, { setLevel() {}, warn() {} });
  const world = new MemberWorld({ settings }).start();
  for (let i = 0; i < 5; i++) world.put("key");
  world.run();
  const errors = steps.split(" ").flatMap((step) => {
    const [name, value] = `auto-compaction-${step}`.split("=");
    const call = newTestCall();
    world.member.api.settings.settingSet({ name, value }, call);
    world.run();
    return call.error?.message ?? [];
  });
  expect(errors).toEqual(error === null ? [] : [expect.stringContaining(error)]);
});
