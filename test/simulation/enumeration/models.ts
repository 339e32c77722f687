/** The models, each with the depth of `npm test` and the depth of the full suite. */
import { singleMemberModel } from "./single-member.ts";

export const MODELS = [
  { name: "single member, synced", model: singleMemberModel(true), depth: 3, fullDepth: 6 },
  { name: "single member, backup", model: singleMemberModel(false), depth: 3, fullDepth: 6 },
  {
    name: "single member, no takeovers",
    model: singleMemberModel(false, false),
    depth: 2,
    fullDepth: 5,
  },
];
