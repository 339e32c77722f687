// Pastes the commands that `restore` and `doctor` print for one store into a shell whose variables name another one.

import { expect } from "bun:test";
import { PRINTED_COMMAND } from "../../../src/base/printed-command.ts";
import { shellWord } from "../../../src/base/shell-word.ts";
import { cairnBinary } from "../../support/cairn-command.ts";
import { long } from "../../support/marks.ts";
import { Operator, start } from "../member/doctor-operator.ts";

const FILL = "for n in 1 2 3 4 5; do cairn ctl put key$n $n; done";
const STATE = "cairn ctl get --from-key a --rev=2; cairn ctl get --from-key a -w json";

/** Runs the executable under the name that the commands have, instead of as etcdctl. */
const paste = (operator, commands) =>
  operator.do(`cairn() { ${shellWord(cairnBinary())} "$@"; }\n${commands}`);

async function withStores(flagsOf, work) {
  await using staging = await start(1, flagsOf);
  await using production = await start(1, flagsOf);
  const [own, other] = [new Operator(staging), new Operator(production)];
  await Promise.all([own.do(FILL), other.do(FILL)]);
  const before = await other.do(STATE);
  await work(own, other);
  expect(await other.do(STATE)).toBe(before);
}

long.test.concurrent.each([
  ["from the history", () => []],
  ["from an archive", (_, { directory }) => [`--archive=file://${directory}/archive`]],
])("the undo of a restore %s returns its own store", (_name, flagsOf) =>
  withStores(flagsOf, async (own, other) => {
    const output = await own.do("cairn ctl restore --at 2 --yes 2>&1");
    expect(await own.do("cairn ctl get --from-key a")).toBe("key1\n1\n");
    const [, resume = "true"] = /continue it with: (.*)/.exec(output) ?? [];
    const [, undo] = /To undo the restore, run: (.*)/.exec(output);
    await paste(other, `${resume}\nexport ETCDCTL_DISCOVERY_SRV=production.invalid\n${undo} --yes`);
    expect(await own.do("cairn ctl get --from-key key4")).toBe("key4\n4\nkey5\n5\n");
  }),
);

long.test.concurrent("the remedies of doctor repair its own store", () =>
  withStores(
    () => ["--quota-backend-bytes=2000000"],
    async (own, other) => {
      await own.do("printf '%400000s' > value; while cairn ctl put big < value; do :; done");
      const ran = [];
      for (const name of ["compaction", "alarm disarm"]) {
        await own.command(/./, `cairn ctl ${name}`);
        const { stdout } = await own.try("cairn ctl doctor");
        const commands = stdout.match(new RegExp(PRINTED_COMMAND, "gm"));
        ran.push(
          await paste(
            other,
            commands.find((each) => each.startsWith(`cairn ctl ${name}`)),
          ),
        );
      }
      expect(ran[0]).toContain("compacted revision");
      await own.do("cairn ctl put big small");
    },
  ),
);
