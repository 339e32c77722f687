import { expect, spyOn, test } from "bun:test";
import { FakeMember } from "../../../client/testing/fake-member.ts";
import { runControl } from "../run-control.ts";
import { versionOf } from "./ask-member.ts";

test("two releases of cairn with the same API version have different versions", () => {
  const page = (cairn) => ({ status: 200, text: JSON.stringify({ etcdserver: "3.7.1", cairn }) });
  expect(versionOf("3.7.1", page("0.2.0"))).toBe("cairn 0.2.0");
  expect(versionOf("3.7.1", page("0.3.0"))).toBe("cairn 0.3.0");
  expect(versionOf("3.7.1", page(undefined))).toBe("3.7.1");
});

test("if the page of the version cannot be read, only etcd's version is known", () => {
  const page = { status: 0, text: "timeout" };
  const versions = ["3.7.1", "3.7.5", "3.5.30"].map((version) => versionOf(version, page));
  expect(versions).toEqual([undefined, undefined, "3.5.30"]);
});

/** Runs `doctor` on a member that closes the first `closedCount` requests for its report and one for its metrics. */
async function doctorOfFullMember(closedCount, rejectedCount) {
  const fake = await FakeMember.start((_name, _request, call) => {
    const clientURLs = [`http://${call.headers[":authority"]}`];
    call.answer({ members: [{ ID: 1n, name: "m1", clientURLs }], leader: 1n });
  });
  const metrics = `cairn_connections_ended_total{cause="too_many_connections"} ${rejectedCount}`;
  let metricsCount = 0;
  const pages = spyOn(globalThis, "fetch").mockImplementation(async (url) => {
    const isMetrics = url.endsWith("/metrics");
    if (isMetrics ? metricsCount++ === 0 : url.endsWith("reports=own") && closedCount-- > 0) {
      throw Object.assign(new Error("closed"), { code: "ECONNRESET" });
    }
    return new Response(isMetrics ? metrics : '{"settings":{}}');
  });
  try {
    let text = "";
    const output = { write: (data) => (text += data) };
    const io = { stdin: new Blob([]).stream(), stdout: output, stderr: output };
    const code = await runControl(["doctor", "--endpoints", fake.endpoint], {}, io);
    return { code, text };
  } finally {
    pages.mockRestore();
    await fake.stop();
  }
}

test("doctor requests a page again if a full member closes the connection", async () => {
  expect((await doctorOfFullMember(2, 5)).text).not.toContain("could not be read");
});

test("doctor fails with the reason if a full member does not give its report", async () => {
  const { code, text } = await doctorOfFullMember(3, 5);
  expect(text).toMatch(/BROKEN .*too many are open.*\(the member closed the connection\)/);
  expect(code).toBe(1);
});

test("doctor says why it could not read the settings of a member that is not full", async () => {
  const { text } = await doctorOfFullMember(3, 0);
  expect(text).toMatch(/NOTE .*settings .* not be read \(the member closed the connection\)/);
  expect(text).not.toContain("BROKEN");
});
