/**
 * Reads JSON token by token, like the two parsers of etcd's gateway and with their error texts. It
 * charges the work budget, and everything that can be long pauses. Numbers that JavaScript would
 * round keep their text. Throws only JsonTextError and JsonStringError.
 */
import { budget, type Steps } from "../../base/budget.ts";
import { TextBuilder } from "../../base/text-builder.ts";

/**
 * Deepest nesting of arrays and objects. It allows for all messages that the binary decoder
 * accepts, and for no deeper ones, because that decoder must read them from the log later.
 */
const DEPTH_MAX = 140;
/** Most digits of integers that are always exact as numbers. */
const EXACT_DIGITS_MAX = 15;
/** Budget units for one value, and for each character that is looked at. */
const VALUE_UNITS = 0.25;
const CHARACTER_UNITS = 1 / 256;
/** Number of characters of a string that are searched at once. */
const SEARCHED_LENGTH = 32 * 1024;

export const OPEN_OBJECT = 0x7b;
export const OPEN_ARRAY = 0x5b;
export const QUOTE = 0x22;
const CLOSE_OBJECT = 0x7d;
const CLOSE_ARRAY = 0x5d;
const BACKSLASH = 0x5c;

export class JsonTextError extends Error {
  override name = "JsonTextError";
}

/** A string of the JSON is no valid text; `at` is where it begins. */
export class JsonStringError extends Error {
  override name = "JsonStringError";
  readonly at: number;
  constructor(message: string, at: number) {
    super(message);
    this.at = at;
  }
}

/** Number that is not a plain small integer. */
export class NumberText {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

export type JsonScalar = null | boolean | number | NumberText;

export class JsonText {
  readonly text: string;
  at: number;
  #depth = 0;
  /** Position up to which characters have been charged to the budget. */
  #chargedAt: number;
  readonly #allowsLoneSurrogates: boolean;

  /** Protobuf has no strings with half of a surrogate pair, although JSON allows them. */
  constructor(text: string, at = 0, allowsLoneSurrogates = false) {
    this.text = text;
    this.at = at;
    this.#chargedAt = at;
    this.#allowsLoneSurrogates = allowsLoneSurrogates;
  }

  /** Skips white space. Returns true at the end of the text. */
  skipSpace(): boolean {
    const text = this.text;
    let at = this.at;
    for (; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code !== 32 && code !== 10 && code !== 13 && code !== 9) break;
    }
    this.at = at;
    return at >= text.length;
  }

  /** Returns the next character that is not white space. Throws at the end of the text. */
  peek(): number {
    if (this.skipSpace()) throw new JsonTextError("unexpected EOF");
    return this.text.charCodeAt(this.at);
  }

  /** Charges the budget for what was read since the last call. Returns whether to pause. */
  charge(): boolean {
    budget.spend(VALUE_UNITS + (this.at - this.#chargedAt) * CHARACTER_UNITS);
    this.#chargedAt = this.at;
    return budget.isSpent();
  }

  /** Enters the object or array that starts here. Returns whether it has an item. */
  enter(): boolean {
    if (++this.#depth > DEPTH_MAX) throw new JsonTextError("exceeded max depth");
    const close = this.text.charCodeAt(this.at++) === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
    return !this.#leaves(close);
  }

  /** Reads what follows a member of an object. Returns whether there is another one. */
  nextMember(): boolean {
    return this.#next(CLOSE_OBJECT, "after object key:value pair");
  }

  /** Reads what follows an element of an array. Returns whether there is another one. */
  nextElement(): boolean {
    return this.#next(CLOSE_ARRAY, "after array element");
  }

  /** Reads the name of a member and its colon. */
  *name(): Steps<string> {
    if (this.peek() !== QUOTE) throw this.#unexpected("looking for beginning of object key string");
    const name = yield* this.string();
    if (this.peek() !== 0x3a) throw this.#unexpected("after object key");
    this.at++;
    return name;
  }

  /** Reads the string that starts here. */
  *string(): Steps<string> {
    const { text } = this;
    const start = this.at++;
    let out: TextBuilder | null = null;
    for (;;) {
      const part = text.slice(this.at, this.at + SEARCHED_LENGTH);
      const found = part.search(SPECIAL);
      const plain = found < 0 ? part : part.slice(0, found);
      this.at += plain.length;
      if (this.at >= text.length) throw new JsonTextError("unexpected EOF");
      const code = text.charCodeAt(this.at);
      if (code === QUOTE && out === null) return text.slice(start + 1, this.at++);
      out?.append(plain);
      if (code === QUOTE) {
        this.at++;
        return out!.text();
      }
      if (found >= 0) {
        if (code !== BACKSLASH) throw this.#unexpected("in string literal");
        if (out === null) {
          out = new TextBuilder();
          out.append(text.slice(start + 1, this.at));
        }
        out.append(this.#escape(start));
        this.at++;
      }
      if (this.charge()) yield;
    }
  }

  /** Reads a value that is no string, object or array. */
  scalar(): JsonScalar {
    const code = this.peek();
    if (code === 0x2d || (code >= 0x30 && code <= 0x39)) return this.#number();
    if (code === 0x74) return this.#literal("true", true);
    if (code === 0x66) return this.#literal("false", false);
    if (code === 0x6e) return this.#literal("null", null);
    throw this.#unexpected("looking for beginning of value");
  }

  /** Checks the syntax of a value, and keeps nothing of it. */
  *skip(): Steps<void> {
    const code = this.peek();
    if (code === OPEN_OBJECT) {
      for (let hasMore = this.enter(); hasMore; hasMore = this.nextMember()) {
        yield* this.name();
        yield* this.skip();
      }
    } else if (code === OPEN_ARRAY) {
      for (let hasMore = this.enter(); hasMore; hasMore = this.nextElement()) yield* this.skip();
    } else if (code === QUOTE) yield* this.string();
    else this.scalar();
    if (this.charge()) yield;
  }

  #next(close: number, where: string): boolean {
    if (this.#leaves(close)) return false;
    if (this.peek() !== 0x2c) throw this.#unexpected(where);
    this.at++;
    return true;
  }

  #leaves(close: number): boolean {
    if (this.peek() !== close) return false;
    this.#depth--;
    this.at++;
    return true;
  }

  #literal<T>(word: string, value: T): T {
    for (let i = 1; i < word.length; i++) {
      this.at++;
      if (this.text[this.at] !== word[i]) {
        throw this.#unexpected(`in literal ${word} (expecting '${word[i]}')`);
      }
    }
    this.at++;
    return value;
  }

  #number(): JsonScalar {
    const start = this.at;
    const negative = this.text.charCodeAt(start) === 0x2d;
    if (negative) this.at++;
    if (this.#digit() === 0) this.at++;
    else if (this.#digits() === 0) throw this.#unexpected("in numeric literal");
    let plain = true;
    if (this.text.charCodeAt(this.at) === 0x2e) {
      plain = false;
      this.at++;
      if (this.#digits() === 0) throw this.#unexpected("after decimal point in numeric literal");
    }
    if ((this.text.charCodeAt(this.at) | 0x20) === 0x65) {
      plain = false;
      this.at++;
      const sign = this.text.charCodeAt(this.at);
      if (sign === 0x2b || sign === 0x2d) this.at++;
      if (this.#digits() === 0) throw this.#unexpected("in exponent of numeric literal");
    }
    const source = this.text.slice(start, this.at);
    return plain && source.length <= EXACT_DIGITS_MAX ? Number(source) : new NumberText(source);
  }

  /** Returns the value of the digit here, or a number that is no digit. */
  #digit(): number {
    return this.text.charCodeAt(this.at) - 0x30;
  }

  #digits(): number {
    const start = this.at;
    DIGITS.lastIndex = start;
    DIGITS.test(this.text);
    this.at = DIGITS.lastIndex;
    return this.at - start;
  }

  /** Reads an escape sequence from its backslash on. */
  #escape(stringAt: number): string {
    this.at++;
    if (this.at >= this.text.length) throw new JsonTextError("unexpected EOF");
    const letter = this.text[this.at]!;
    if (letter !== "u") {
      const plain = ESCAPES[letter];
      if (plain === undefined) throw this.#unexpected("in string escape code");
      return plain;
    }
    const escapeAt = this.at - 1;
    const unit = this.#hex();
    const isSurrogate = unit >= 0xd800 && unit <= 0xdfff;
    if (!isSurrogate || this.#allowsLoneSurrogates) return String.fromCharCode(unit);
    // Half of a surrogate pair is valid JSON, but no valid text.
    const next = this.text.slice(this.at + 1, this.at + 7);
    const low = /^\\u[0-9a-fA-F]{4}$/.test(next) ? Number.parseInt(next.slice(2), 16) : 0;
    if (unit > 0xdbff || low < 0xdc00 || low > 0xdfff) {
      throw new JsonStringError(
        next.length < 6 ? "" : `invalid escape code ${JSON.stringify(next)} in string`,
        next.length < 6 ? escapeAt : stringAt,
      );
    }
    this.at += 6;
    return String.fromCharCode(unit, low);
  }

  #hex(): number {
    for (let i = 0; i < 4; i++) {
      this.at++;
      if (!/^[0-9a-fA-F]$/.test(this.text[this.at] ?? "")) {
        throw this.#unexpected("in \\u hexadecimal character escape");
      }
    }
    return Number.parseInt(this.text.slice(this.at - 3, this.at + 1), 16);
  }

  #unexpected(where: string): JsonTextError {
    const point = this.text.codePointAt(this.at);
    if (point === undefined) return new JsonTextError("unexpected EOF");
    return new JsonTextError(`invalid character ${quoted(point)} ${where}`);
  }
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them inside strings
const SPECIAL = /["\\\u0000-\u001f]/;

const DIGITS = /[0-9]*/y;

const ESCAPES: Record<string, string | undefined> = {
  '"': '"',
  "\\": "\\",
  "/": "/",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
};

const SHORT_ESCAPES: Record<number, string | undefined> = {
  7: "\\a",
  8: "\\b",
  9: "\\t",
  10: "\\n",
  11: "\\v",
  12: "\\f",
  13: "\\r",
  39: "\\'",
  92: "\\\\",
};

/** Quotes a character like etcd's parser, which shows only its first byte. */
function quoted(point: number): string {
  let byte = point;
  if (point >= 0x10000) byte = 0xf0 | (point >> 18);
  else if (point >= 0x800) byte = 0xe0 | (point >> 12);
  else if (point >= 0x80) byte = 0xc0 | (point >> 6);
  const short = SHORT_ESCAPES[byte];
  if (short !== undefined) return `'${short}'`;
  if (byte < 0x20 || byte === 0x7f) return `'\\x${byte.toString(16).padStart(2, "0")}'`;
  return `'${String.fromCharCode(byte)}'`;
}
