export { CHANGE_LIMITS } from "./decode-limits.ts";
export { formsOf, readableValue, type StoredValue } from "./readable-value.ts";
export { readManagers, shownValue, writerOf } from "./shown-value.ts";
