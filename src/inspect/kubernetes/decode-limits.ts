/**
 * Limits that all decoders of stored values share. Whoever may write one key chooses the bytes, and
 * a few of them can describe millions of values.
 */
import { budget } from "../../base/budget.ts";

export interface DecodeLimits {
  /** Maximum size of a value after decompression. */
  readonly unpackedBytesMax: number;
  /** Maximum number of items in all lists and maps of a value. */
  readonly itemsMax: number;
}

/** Limits on a member, which decodes values between other requests. */
export const MEMBER_LIMITS: DecodeLimits = { unpackedBytesMax: 2_000_000, itemsMax: 100_000 };
/** Limits on the command line. */
export const TOOL_LIMITS: DecodeLimits = { unpackedBytesMax: 256 << 20, itemsMax: 5_000_000 };
/** Limits for `history`, `diff` and `watch`, which decode many values without being asked to. */
export const CHANGE_LIMITS: DecodeLimits = { ...TOOL_LIMITS, unpackedBytesMax: 8_000_000 };

const DEPTH_MAX = 100;
/** Budget units for creating one item. */
const ITEM_UNITS = 0.5;

/** The value exceeds a limit. The message names it. */
export class ComplexValueError extends Error {
  override name = "ComplexValueError";
}

/** Counts the items of one value, and charges the budget for them. */
export class ItemCounter {
  readonly #itemsMax: number;
  #count = 0;

  constructor({ itemsMax }: DecodeLimits) {
    this.#itemsMax = itemsMax;
  }

  /** Counts an item at a depth. Throws ComplexValueError beyond the limits. */
  add(depth: number): void {
    budget.spend(ITEM_UNITS);
    if (depth > DEPTH_MAX) throw new ComplexValueError(`more than ${DEPTH_MAX} levels`);
    if (++this.#count > this.#itemsMax) {
      throw new ComplexValueError(`more than ${this.#itemsMax} items`);
    }
  }
}
