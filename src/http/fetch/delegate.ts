/**
 * Gives a class the members of a class of the runtime that it does not implement. They are forwarded
 * to the result of `native`, so the runtime's object is only built if one of them is used.
 */
export function delegate(
  light: { readonly prototype: { native(): object } },
  runtime: { readonly prototype: object },
): void {
  for (const name of Object.getOwnPropertyNames(runtime.prototype)) {
    if (name in light.prototype) continue;
    Object.defineProperty(light.prototype, name, {
      get(this: typeof light.prototype): unknown {
        const native = this.native();
        const member: unknown = Reflect.get(native, name);
        return typeof member === "function" ? member.bind(native) : member;
      },
    });
  }
}
