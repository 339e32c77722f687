/** Changes what a running cluster stores about its own configuration. No change may make a client's request fail. */
import { DowngradeRequestDowngradeAction as Downgrade } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { FLAG_DRAWS, type SettingsLimits } from "../members/random-settings.ts";
import type { SimMember } from "../members/sim-member.ts";
import { ClientCall } from "./client-call.ts";
import { sendRequest } from "./wire.ts";

export function changeConfiguration(
  member: SimMember,
  limits: SettingsLimits,
  random: SeededRandom,
): void {
  const setting = (name: string, value = FLAG_DRAWS[name]!(random, limits)) => [
    "SettingSet",
    { name, value: random.chance(0.2) ? "" : String(value) },
  ];
  const [method, fields] = random.pick([
    setting("quota-backend-bytes"),
    setting("compact-when-full", !limits.mayFillUp || random.chance(0.7)),
    setting("auto-disarm"),
    setting("max-txn-ops"),
    ["PrefixQuotaSet", { prefix: utf8("k0"), limit_bytes: random.pick([0, 1 << 30]) }],
    ["Downgrade", { action: random.pick([Downgrade.ENABLE, Downgrade.CANCEL]), version: "3.6" }],
  ]);
  const { process } = member;
  const call = new ClientCall((_response, error) => {
    process.world.note(`${method} ${JSON.stringify(fields)}: ${error?.message ?? "ok"}`);
  });
  process.input(0, () => member.services && sendRequest(member.services, method, fields, call));
}
