export { expiryOf, type Lease, LeaseRule, promisedSeconds, ttlSecondsMinFor } from "./lease.ts";
export type { LeaseLoader } from "./lease-loader.ts";
export {
  LEASE_TTL_SECONDS_MAX,
  type LeaseClock,
  Lessor,
  type LessorOptions,
  leaseKey,
} from "./lessor.ts";
