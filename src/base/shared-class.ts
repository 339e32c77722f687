/**
 * Makes `instanceof` accept instances of the same class from another copy of the library. A program has several
 * copies when it loads both the ES module and the CommonJS build, or when it consists of several bundles.
 *
 * `name` identifies the class across copies and versions, because a minifier changes the class's own name.
 */
export function shareAcrossCopies(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`cairn-kv.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: object, value: unknown): boolean {
      // A subclass inherits this method, and must not accept every instance of its base class.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && brand in value;
    },
  });
}
