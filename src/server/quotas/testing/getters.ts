/** Returns a stand-in that has a method for each field of `facts`, which returns the field's current value. */
export function gettersOf(facts, others = {}) {
  const getters = Object.keys(facts).map((name) => [name, () => facts[name]]);
  return Object.assign(Object.fromEntries(getters), others);
}
