// The checksums are those of the responses of etcd 3.5.30 to the same requests.
import { expect, test } from "bun:test";
import { utf8Text } from "../../base/bytes.ts";
import { withPermissionOfEtcd } from "./role.ts";
import { backwardRequests, grantsToSort } from "./testing/etcd-cases.ts";
import { openTestAuth, permissionOf, read } from "./testing/test-auth.ts";

const checksumOf = (results) => Bun.hash.crc32(JSON.stringify(results));

test("roles of up to 53 permissions are stored in etcd's order", () => {
  const orders = grantsToSort().map((grants) => {
    let role = { name: "r", permissions: [] };
    for (const grant of grants) role = withPermissionOfEtcd(role, permissionOf(...grant));
    return role.permissions.map(({ range_end }) => utf8Text(range_end));
  });
  expect(checksumOf(orders)).toBe(1053218779);
});

test("a backward range in etcd's log is judged as etcd did, and any other by its first key", () => {
  const { auth, identityOf } = openTestAuth();
  const decisions = backwardRequests().map(({ grants, requests }, number) => {
    const user = `user${number}`;
    auth.addUser(user, new Uint8Array(), true);
    for (const [at, grant] of grants.entries()) {
      const role = `${user}-${100 + at}`;
      auth.addRole(role);
      auth.grantPermission(role, permissionOf(...grant));
      auth.grantRole(user, role);
    }
    const allows = (access, order) => auth.refuse(identityOf(user), [access], order) === null;
    return requests.map(([key, end]) => {
      expect(allows(read(key, end))).toBe(allows(read(key)));
      for (const forward of [read(end, key), read(key, "\0")]) {
        expect(allows(forward, "by-start")).toBe(allows(forward));
      }
      return allows(read(key, end), "by-start");
    });
  });
  expect(checksumOf(decisions)).toBe(2581618693);
});
