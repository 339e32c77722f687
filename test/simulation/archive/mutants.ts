import type { Incident } from "../incidents.ts";

export const archiveMutants: readonly Incident[] = [];
