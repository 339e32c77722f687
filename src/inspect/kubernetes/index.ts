export { CHANGE_LIMITS } from "./decode-limits.ts";
export { formsOf, readableValue, type StoredValue } from "./readable-value.ts";
export {
  type Manager,
  readManagers,
  type ShownValue,
  shownValue,
  type ValueType,
  writerOf,
} from "./shown-value.ts";
