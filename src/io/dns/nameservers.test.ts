import { expect, test } from "bun:test";
import { createSocket } from "node:dgram";
import { Nameservers, searchedNames } from "./nameservers.ts";

const POD =
  "nameserver 10.96.0.10\nsearch db.svc.cluster.local svc.cluster.local.\noptions ndots:5";

// The order of Go's resolver.
test.each([
  ["a.b", "", ["a.b"]],
  ["a.b", "search x.test", ["a.b", "a.b.x.test"]],
  ["a", "search y.test\ndomain x.test", ["a.x.test", "a"]],
  ["a.b.", "search x.test", ["a.b."]],
  [
    "_s._tcp.c",
    POD,
    ["_s._tcp.c.db.svc.cluster.local", "_s._tcp.c.svc.cluster.local", "_s._tcp.c"],
  ],
])("the names to ask for %j", (name, resolverFile, names) => {
  expect(searchedNames(name, resolverFile)).toEqual(names);
});

test("after an error, the other search domains are asked at once, so that their timeouts do not add up", async () => {
  const socket = createSocket("udp4");
  const held: (() => void)[] = [];
  socket.on("message", (question, from) => {
    const isFirst = question.includes("first");
    // The flags mean SERVFAIL and NXDOMAIN.
    question.writeUInt16BE(isFirst ? 0x8182 : 0x8183, 2);
    const respond = () => socket.send(question, from.port, from.address);
    if (isFirst) respond();
    else if (held.push(respond) === 3) for (const each of held) each();
  });
  await new Promise<void>((done) => socket.bind(0, "127.0.0.1", done));
  const file = "search first.test second.test third.test\noptions ndots:5";
  const resolver = new Nameservers([`127.0.0.1:${socket.address().port}`], file);
  const error = await resolver.resolveSrv("_s._tcp.c").catch((error) => error);
  socket.close();
  expect([error.code, held.length]).toEqual(["ENOTFOUND", 3]);
});
