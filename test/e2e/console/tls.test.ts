// Tests the console with a client certificate, and behind a proxy with TLS.

import { expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempDisposableSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls, createServer } from "node:tls";
import { freePort } from "../../support/reference-etcd.ts";
import { memberFlags, start } from "../../support/server-process.ts";
import { Authority, certificateFlags, install } from "../member/doctor-tls.ts";
import { startFilled } from "./member.ts";
import { describeInBrowser, openTab } from "./suite.ts";
import { call, limitAccess, tokenOfRoot } from "./users.ts";

/** Ends TLS without offering HTTP/2, and passes each connection to the socket that `open` returns. */
async function startProxy(authority: Authority, open) {
  const sockets = new Set();
  const server = createServer(authority.issue("proxy"), (front) => {
    const back = open();
    for (const [from, to] of [
      [front, back],
      [back, front],
    ]) {
      sockets.add(from);
      from.on("error", () => to.destroy()).pipe(to);
      from.on("close", () => to.end());
    }
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `https://127.0.0.1:${server.address().port}`,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

describeInBrowser("the console with TLS", (browser) => {
  test("without HTTP/2, only four tabs watch", async () => {
    await using member = await startFilled("--console=read");
    using proxy = await startProxy(new Authority("ca"), () =>
      connect(Number(new URL(member.url).port), "127.0.0.1"),
    );
    await using context = await browser().newContext({ ignoreHTTPSErrors: true });
    const tabs = [];
    for (let count = 0; count < 5; count++) {
      const tab = await openTab(context, proxy.url);
      await tab.open("/keys?prefix=tabs/&live");
      await tab.see("Watching");
      tabs.push(tab);
    }
    await tabs[0].see("Without HTTP/2, a browser has connections for 4 watches");
  });

  test("a certificate whose name is no user leads to the password form, until the user is added", async () => {
    using place = mkdtempDisposableSync(join(tmpdir(), "cairn-console-"));
    const authority = new Authority("ca");
    install(`${place.path}/tls`, authority.issue("member"));
    const own = await memberFlags();
    const plain = own.find((flag) => flag.startsWith("--listen-client-urls=")).split("=")[1];
    const port = await freePort();
    const member = await start([
      ...own,
      `--listen-client-urls=${plain},https://127.0.0.1:${port}`,
      ...certificateFlags({ place: { directory: place.path } }),
      "--in-memory",
      "--console=write",
      "--bcrypt-cost=4",
    ]);
    await using _ = { [Symbol.asyncDispose]: () => member.stop() };
    await limitAccess(plain);
    // The proxy presents the certificate in place of the browser.
    const client = authority.issue("laptop");
    using proxy = await startProxy(authority, () =>
      connectTls({ ...client, host: "127.0.0.1", port }),
    );
    await using context = await browser().newContext({ ignoreHTTPSErrors: true });
    await using tab = await openTab(context, proxy.url);
    await tab.open("");
    await tab.see("Authentication is enabled.");
    expect(await tab.page.innerText("body")).not.toContain("laptop");
    await tab.logIn("ann", "word");
    await tab.see("You are logged in as ann");
    await tab.press("Log out");
    await tab.see("Authentication is enabled.");

    const token = await tokenOfRoot(plain);
    const addUser = async () => {
      await call(plain, "auth/user/add", { name: "laptop", password: "word" }, token);
      await call(plain, "auth/user/grant", { user: "laptop", role: "root" }, token);
    };
    tab.allow(403);
    await addUser();
    await tab.see("Recent activity");
    await tab.open("/keys?prefix=a/&new");
    await tab.page.locator("textarea").fill("unsaved");
    await call(plain, "auth/user/delete", { name: "laptop" }, token);
    await tab.see("Authentication is enabled.");
    await addUser();
    expect(await tab.page.locator("textarea").inputValue()).toBe("unsaved");

    // A proxy may add a password to each request, so that its visitors do not act as the certificate's user.
    tab.allow(401);
    const authorization = `Basic ${btoa("ann:word")}`;
    const statuses = await tab.page.evaluate(async (authorization) => {
      const init = { method: "POST", headers: { authorization }, body: '{"key":"YQ=="}' };
      const responses = [
        await fetch("/increment/a", { ...init, body: undefined }),
        await fetch("/v3/kv/put", init),
      ];
      return responses.map(({ status }) => status);
    }, authorization);
    expect(statuses).toEqual([401, 401]);
  });
});
