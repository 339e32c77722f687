import { expect, test } from "bun:test";
import { shellWord } from "../../base/shell-word.ts";
import { FlagSet } from "../args/index.ts";
import { adviceFor, commandTargetOf } from "./command-target.ts";
import { applyEnvironment } from "./environment-flags.ts";
import { GLOBAL_FLAGS } from "./global-flags.ts";

const HERE = process.cwd();
const BACKUP = { ETCD_ARCHIVE: "s3://bucket/a?region=b", ETCD_ARCHIVE_KEY_FILE: "my keys" };
const SERVICE = { ETCD_ARCHIVE_ENDPOINT: "http://e", AWS_SECRET_ACCESS_KEY: "secret" };
const DISCOVERY = { ETCDCTL_DISCOVERY_SRV: "example.com" };

function targetOf(words, environment) {
  const flags = new FlagSet(GLOBAL_FLAGS);
  flags.parse(words.split(" ").filter(Boolean));
  const { argv0 } = process;
  process.argv0 = "cairn";
  try {
    applyEnvironment({ environment }, flags);
  } finally {
    process.argv0 = argv0;
  }
  return commandTargetOf({ environment }, flags);
}

test.each([
  ["", {}, "% --endpoints 127.0.0.1:2379"],
  ["", { ETCDCTL_ENDPOINTS: "b:1,a:1" }, "% --endpoints a:1,b:1"],
  ["--endpoints=a:1", { ...BACKUP, ...SERVICE, ETCDCTL_ENDPOINTS: "b:1" }, "% --endpoints a:1"],
  ["--endpoints=a:1", DISCOVERY, "% --endpoints a:1"],
  ["", { ETCDCTL_ENDPOINTS: "a:1", ETCDCTL_DISCOVERY_SRV: "" }, "% --endpoints a:1"],
  ["", DISCOVERY, "ETCDCTL_DISCOVERY_SRV=example.com ETCDCTL_DISCOVERY_SRV_NAME= %"],
  ["--endpoints=./store", SERVICE, `% --endpoints ${HERE}/store`],
  [
    "--endpoints=s3://b/a",
    SERVICE,
    "ETCD_ARCHIVE= ETCD_ARCHIVE_ENDPOINT=http://e % --endpoints s3://b/a",
  ],
  [
    "--endpoints=s3://b/a",
    { ...BACKUP, ...SERVICE, AWS_ENDPOINT_URL_S3: "http://s" },
    "ETCD_ARCHIVE_ENDPOINT= AWS_ENDPOINT_URL_S3=http://s % --endpoints s3://b/a",
  ],
  [
    "--endpoints=/store",
    { ...BACKUP, ...SERVICE },
    `ETCD_ARCHIVE='s3://bucket/a?region=b' ETCD_ARCHIVE_KEY_FILE='${HERE}/my keys' ` +
      "ETCD_ARCHIVE_ENDPOINT=http://e % --endpoints /store",
  ],
  [
    "--endpoints=a:1 --cacert=ca.crt --user=root:secret",
    { ETCDCTL_KEY: "my.key" },
    `% --endpoints a:1 --cacert ${HERE}/ca.crt --user root`,
  ],
])("after %p with %j, a command is printed as %p", (words, environment, printed) => {
  expect(adviceFor(targetOf(words, environment), "cairn ctl defrag")).toBe(
    printed.replace("%", "cairn ctl defrag"),
  );
});

test.each([
  ["Run: cairn ctl defrag. Then", "Run: cairn ctl defrag --endpoints a:1. Then"],
  [
    "(cairn ctl top, then cairn ctl defrag)",
    "(cairn ctl top --endpoints a:1, then cairn ctl defrag --endpoints a:1)",
  ],
  ["cairn ctl defrag --endpoints URLS", "cairn ctl defrag --endpoints a:1"],
  ["cairn ctl defrag --endpoints=URLS", null],
  ["cairn ctl doctor --data-dir=DIR", null],
  ["cairn archive list URL", null],
])("the advice %p becomes %p", (advice, completed) => {
  expect(adviceFor({ flags: { endpoints: "a:1" } }, advice)).toBe(completed ?? advice);
});

test.each(["app.", "app,"])("the argument %p does not end a command", (prefix) => {
  const advice = `Run: cairn ctl quota set ${shellWord(prefix)} SIZE`;
  expect(adviceFor({ flags: { endpoints: "a:1" } }, advice)).toBe(`${advice} --endpoints a:1`);
});
