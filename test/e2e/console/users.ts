// Users for the console's tests.

import { expect } from "bun:test";

export async function tokenOfRoot(url: string): Promise<string> {
  const body = JSON.stringify({ name: "root", password: "secret" });
  const response = await fetch(`${url}/v3/auth/authenticate`, { method: "POST", body });
  return ((await response.json()) as { token: string }).token;
}

export async function call(url: string, path: string, request: object, token?: string) {
  const headers = token === undefined ? {} : { Authorization: token };
  const response = await fetch(`${url}/v3/${path}`, {
    method: "POST",
    headers,
    body: JSON.stringify(request),
  });
  expect([path, response.status]).toEqual([path, 200]);
}

/** Ends all tokens of a user, as any change of the password does. */
export async function endTokens(url: string, name: string, password: string): Promise<void> {
  await call(url, "auth/user/changepw", { name, password }, await tokenOfRoot(url));
}

/** Adds the user tom, who may change the keys under team/ and write those under inbox/. */
export async function addTenant(url: string): Promise<void> {
  await call(url, "auth/user/add", { name: "tom", password: "word" });
  await call(url, "auth/role/add", { name: "team" });
  for (const [permType, name] of [
    ["READWRITE", "team"],
    ["WRITE", "inbox"],
  ]) {
    const perm = { permType, key: btoa(`${name}/`), range_end: btoa(`${name}0`) };
    await call(url, "auth/role/grant", { name: "team", perm });
  }
  await call(url, "auth/user/grant", { user: "tom", role: "team" });
}

/** Turns authentication on, with a user who may read only the keys of one prefix. */
export async function limitAccess(url: string): Promise<void> {
  await call(url, "auth/user/add", { name: "root", password: "secret" });
  await call(url, "auth/user/grant", { user: "root", role: "root" });
  await call(url, "auth/user/add", { name: "ann", password: "word" });
  await call(url, "auth/role/add", { name: "config" });
  const perm = { permType: "READ", key: btoa("config/"), range_end: btoa("config0") };
  await call(url, "auth/role/grant", { name: "config", perm });
  await call(url, "auth/user/grant", { user: "ann", role: "config" });
  await call(url, "auth/enable", {});
}
