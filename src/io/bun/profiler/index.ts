/** Has its own door, so that the inspector and the encoder are only loaded for the first profile. */
export { recordCpuProfile } from "./record-profile.ts";
