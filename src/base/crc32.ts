/**
 * Computes CRC-32 with the IEEE polynomial. The runtime does this with CPU instructions, about ten
 * times faster than `crc32c`, so it is used wherever no format prescribes CRC-32C.
 */
export { crc32 } from "node:zlib";
