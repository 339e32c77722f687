import { expect, test } from "bun:test";
import { EventEmitter } from "node:events";
import { ConnectedClients } from "./connected-clients.ts";
import { issueCertificate, nameOf, newKey, publicKeyOf } from "./index.ts";

const [NOW_MS, DAY_MS] = [Date.UTC(2030, 0), 86_400_000];

/** `days` are the start and the end of the validity, from now. */
function issue(name, use, issuer, [from, to] = [-1000, 1000], key = newKey()) {
  const request = {
    subject: nameOf({ commonName: name }),
    use,
    hosts: null,
    publicKey: publicKeyOf(key),
    beginMs: NOW_MS + from * DAY_MS,
    endMs: NOW_MS + to * DAY_MS,
  };
  return { certificate: issueCertificate(request, issuer ?? { certificate: null, key }), key };
}

const chainOf = (...issued) => issued.map(({ certificate }) => certificate);
const namesOf = ({ clients }) => clients.map(({ name }) => name);
const OLD = issue("CA", "authority");

function connect(clients, chain, remoteAddress = "10.0.0.1") {
  const socket = Object.assign(new EventEmitter(), { remoteAddress });
  clients.add(socket, chain);
  return socket;
}

test.each([
  ["a year, with three days left", [-362, 3], null, 3],
  ["a year, with 31 days left", [-334, 31], null, null],
  ["90 days, with 20 left", [-70, 20], null, null],
  ["30 days, with two left", [-28, 2], null, 2],
  ["a week, with an hour left", [-7, 1 / 24], null, null],
  ["an hour, below a CA of a day", [-0.04, 0.001], [-0.99, 0.01], null],
  ["an hour, below a CA that is near its end", [-0.02, 0.02], [-1000, 5], 5],
  ["a year, below a CA that is near its end", [-1, 364], [-1000, 5], 5],
])("a certificate for %s", (_, days, intermediateDays, daysLeft) => {
  const middle = intermediateDays ? [issue("middle", "authority", OLD, intermediateDays)] : [];
  const clients = new ConnectedClients();
  connect(clients, chainOf(issue("app", "client", middle[0] ?? OLD, days), ...middle));
  const time = (NOW_MS + daysLeft * DAY_MS) / 1000;
  expect(clients.expiring(NOW_MS).clients).toEqual(
    daysLeft === null ? [] : [{ name: "app", host: "10.0.0.1", time }],
  );
});

test("a client is listed once for each host while it is connected, and the list is bounded", () => {
  const clients = new ConnectedClients();
  const chain = chainOf(issue("app", "client", OLD, [-362, 3]));
  const sockets = Array.from({ length: 50 }, (_, i) => connect(clients, chain, `10.0.0.${i >> 1}`));
  connect(clients, chainOf(issue("urgent", "client", OLD, [-364, 1])));
  const list = clients.expiring(NOW_MS);
  expect([list.count, list.clients.length, namesOf(list)[0]]).toEqual([26, 20, "urgent"]);
  for (const socket of sockets) socket.emit("close");
  expect(namesOf(clients.expiring(NOW_MS))).toEqual(["urgent"]);
});

test("a client is of an earlier CA unless its chain leads to the last root, whatever the names are", () => {
  const next = issue("CA", "authority");
  const renewed = issue("CA", "authority", null, [0, 2000], OLD.key);
  const middle = issue("middle", "authority", next);
  const clients = new ConnectedClients();
  connect(clients, chainOf(issue("old", "client", OLD)));
  connect(clients, chainOf(issue("new", "client", next)));
  connect(clients, chainOf(issue("below", "client", middle), middle));
  const namedWith = (...authorities) => {
    clients.trust(chainOf(...authorities));
    return namesOf(clients.ofEarlierAuthority());
  };
  expect(namedWith(OLD, next)).toEqual(["old"]);
  expect(namedWith(OLD, next, middle)).toEqual(["old"]);
  expect(namedWith(next, OLD)).toEqual(["new", "below"]);
  for (const file of [[], [OLD], [OLD, renewed], [middle, next]])
    expect(namedWith(...file)).toEqual([]);
});
