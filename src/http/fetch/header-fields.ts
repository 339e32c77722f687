import { delegate } from "./delegate.ts";

const INVALID_VALUE = /[\0\r\n\u0100-\uffff]/;

/** Implements `Headers` on a plain list, because each access to the runtime's class is a native call. */
export class HeaderFields {
  /** Name, value, name, value, ... The names are in lower case. */
  readonly list: string[];

  constructor(list: string[]) {
    this.list = list;
  }

  get(name: string): string | null {
    const { list } = this;
    const wanted = name.toLowerCase();
    let found: string | null = null;
    for (let at = 0; at < list.length; at += 2) {
      if (list[at] === wanted) found = found === null ? list[at + 1]! : `${found}, ${list[at + 1]}`;
    }
    return found;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  set(name: string, value: string): void {
    if (INVALID_VALUE.test(value)) throw new TypeError(`invalid value of the header ${name}`);
    const lowerName = name.toLowerCase();
    this.delete(lowerName);
    this.list.push(lowerName, value);
  }

  append(name: string, value: string): void {
    const earlier = this.get(name);
    this.set(name, earlier === null ? value : `${earlier}, ${value}`);
  }

  delete(name: string): void {
    const { list } = this;
    const wanted = name.toLowerCase();
    for (let at = list.length - 2; at >= 0; at -= 2) if (list[at] === wanted) list.splice(at, 2);
  }

  [Symbol.iterator](): IterableIterator<[string, string]> {
    return this.native().entries();
  }

  /** Returns a copy, which serves the members that only read. */
  native(): Headers {
    const { list } = this;
    const headers = new Headers();
    for (let at = 0; at < list.length; at += 2) headers.append(list[at]!, list[at + 1]!);
    return headers;
  }
}
delegate(HeaderFields, Headers);
