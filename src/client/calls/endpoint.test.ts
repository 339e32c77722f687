import { expect, test } from "bun:test";
import { parseEndpoint } from "./endpoint.ts";

test("parseEndpoint takes every form that etcd's client takes", () => {
  const rows: [string, boolean, string][] = [
    ["127.0.0.1:2379", false, "tcp 127.0.0.1:2379"],
    ["127.0.0.1:2379", true, "tls 127.0.0.1:2379"],
    ["http://127.0.0.1:2379", true, "tcp 127.0.0.1:2379"],
    ["https://example.com:2379", false, "tls example.com:2379"],
    ["https://example.com:2379/", false, "tls example.com:2379"],
    ["http://10.0.0.2", false, "tcp 10.0.0.2:2379"],
    ["[::1]:2379", false, "tcp ::1:2379"],
    ["http://[::1]:2379/", true, "tcp ::1:2379"],
    [":2379", false, "tcp localhost:2379"],
    ["http://:2379", false, "tcp localhost:2379"],
    ["https://:2379/", false, "tls localhost:2379"],
    ["HTTP://127.0.0.1:2379", true, "tcp 127.0.0.1:2379"],
    [" 127.0.0.1:2379 ", false, "tcp 127.0.0.1:2379"],
    ["http://user:word@127.0.0.1:2379/path?a=b#c", false, "tcp 127.0.0.1:2379"],
    ["unix:///var/run/etcd.sock", true, "tcp /var/run/etcd.sock"],
    ["unixs:///var/run/etcd.sock", false, "tls /var/run/etcd.sock"],
    ["unix:localhost:12345", false, "tcp localhost:12345"],
  ];
  for (const [text, tls, expected] of rows) {
    const result = parseEndpoint(text, tls);
    if ("failure" in result) throw new Error(result.failure);
    const { endpoint } = result;
    const place = endpoint.path || `${endpoint.host}:${endpoint.port}`;
    expect(`${endpoint.tls ? "tls" : "tcp"} ${place}`).toBe(expected);
  }
});

test("the authority of an endpoint is always a host that a URL can hold", () => {
  for (const text of [":2379", "http://:2379", "[::1]:2379", "localhost", "unix:///x y"]) {
    const result = parseEndpoint(text, false);
    if ("failure" in result) throw new Error(result.failure);
    expect(() => new URL(`http://${result.endpoint.authority}`)).not.toThrow();
  }
});

test("parseEndpoint refuses with the words of etcd's client", () => {
  const rows: [string, string][] = [
    ["", "dial tcp: missing address"],
    [" ", "dial tcp: missing address"],
    ["http://", "dial tcp: missing address"],
    ["unix://", "dial unix: missing address"],
    ["127.0.0.1:2379/", "dial tcp: lookup tcp/2379/: unknown port"],
    ["a:b", "dial tcp: lookup tcp/b: unknown port"],
    ["a:99999", "dial tcp: address 99999: invalid port"],
    ["::1:2379", "dial tcp: address ::1:2379: too many colons in address"],
    ["ftp://a:1", "dial tcp: address ftp://a:1: too many colons in address"],
    ["[::1", "dial tcp: address [::1: missing ']' in address"],
  ];
  for (const [text, failure] of rows) expect(parseEndpoint(text, false)).toEqual({ failure });
});
