/** Maximum number of keys that are measured for the size of a range. The size of a larger range is an estimate. */
export const SAMPLED_KEYS = 100;
