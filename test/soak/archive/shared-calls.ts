// The calls of the shared bucket's soak test, and their model. Each call uses one group of keys with integer values.

const read = (client, key) => `Number((await ${client}.get("${key}"))?.text() ?? 0)`;
const incremented = (state, key) => [state[key] + 1, { [key]: state[key] + 1 }];

/** `code` is what a program runs on the group `keys`. `apply` returns the expected result and the changed values. */
export const CALLS = {
  get: {
    code: ({ key }) => `return ${read("keys", key)};`,
    apply: (state, { key }) => [state[key]],
  },
  list: {
    code: () => `const state = { a: 0, b: 0, count: 0, locked: 0 };
      for await (const entry of keys.list("")) state[entry.key] = Number(entry.text());
      return JSON.stringify(state);`,
    apply: (state) => [JSON.stringify(state)],
  },
  put: {
    code: ({ key, value }) => `await keys.put("${key}", "${value}"); return true;`,
    apply: (_state, { key, value }) => [true, { [key]: value }],
  },
  delete: {
    code: ({ key }) => `return keys.delete("${key}");`,
    apply: (state, { key }) => [state[key] !== 0, { [key]: 0 }],
  },
  increment: {
    code: () => 'return keys.increment("count");',
    apply: (state) => incremented(state, "count"),
  },
  transaction: {
    code: ({ value }) => `return keys.transaction(async (t) => {
      const old = ${read("t", "a")};
      t.put("a", "${value}");
      t.put("b", String(old + 1));
      return old;
    });`,
    apply: ({ a }, { value }) => [a, { a: value, b: a + 1 }],
  },
  // Only the lock and its fence make this increment atomic.
  lock: {
    code: ({ group }) => `const lock = await kv.lock("job", { ttl: "10s" });
      try {
        const next = ${read("keys", "locked")} + 1;
        if ((await kv.if(lock.fence, (t) => t.put("${group}/locked", String(next)))).succeeded) return next;
        throw Object.assign(new Error("the lock was lost"), { mayHaveHappened: false });
      } finally {
        await lock.release().catch(() => {});
      }`,
    apply: (state) => incremented(state, "locked"),
  },
};

export const codeOf = (input) =>
  `{ const keys = kv.namespace("${input.group}/"); ${CALLS[input.kind].code(input)} }`;

export const GROUP_MODEL = {
  initial: { a: 0, b: 0, count: 0, locked: 0 },
  step(state, input, output) {
    const [expected, changes] = CALLS[input.kind].apply(state, input);
    return [output === null || output === expected, { ...state, ...changes }];
  },
  hash: (state) => Bun.hash.crc32(JSON.stringify(state)),
  equal: (one, other) => Bun.deepEquals(one, other),
  preservesState: ({ kind }) => kind === "get" || kind === "list",
  partition: ({ group }) => String(group),
};
