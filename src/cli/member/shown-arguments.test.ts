import { expect, test } from "bun:test";
import { FLAGS } from "../../member/settings/index.ts";
import { shownArguments } from "./shown-arguments.ts";

const SECRETS = [
  "initial-cluster-token",
  "discovery-token",
  "discovery-user",
  "discovery-password",
  "discovery-auth-token",
  "archive-key-command",
  "a-flag-of-the-future",
];

test.each(SECRETS)("the value of --%s is never shown, however it is given", (name) => {
  const args = [`--${name}=x`, `-${name}`, "x", `--${name}`, "--name=x", "--name", "m1"];
  const shown = [`--${name}=***`, `-${name}`, "***", `--${name}`, "***", "--name", "m1"];
  expect(shownArguments(args, "operator")).toEqual(shown);
  expect(shownArguments(args, "public")).toEqual(shown);
});

test("boolean flags and old names are shown as they were given", () => {
  const args = [
    ...["server", "--pre-vote", "--name", "m1", "-v", "--data-dir=d", "--auto-tls=false"],
    ...["--experimental-max-learners", "2", "--experimental-initial-corrupt-check=true"],
  ];
  expect(shownArguments(args, "public")).toEqual(args);
});

test("the log shows addresses, users and keys, but /debug/vars does not", () => {
  const names = ["archive", "archive-endpoint", "initial-cluster", "audit-log-prefix"];
  const args = [...names, "audit-log-users", "client-cert-allowed-cn"].map((name) => `--${name}=x`);
  expect(shownArguments(args, "operator")).toEqual(args);
  expect(shownArguments(args, "public")).toEqual(args.map((arg) => arg.replace("=x", "=***")));
});

test("the log only hides flags that take text", () => {
  const hidden = [...FLAGS.values()].filter(
    ({ name }) => shownArguments([`--${name}=x`])[0] !== `--${name}=x`,
  );
  expect(hidden.filter(({ kind }) => kind !== "string" && kind !== "list")).toEqual([]);
});
