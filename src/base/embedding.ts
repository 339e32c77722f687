/** Definitions that the npm package shares with the members that it starts. They are not a public interface. */

/**
 * How a program runs its member: with `startMember` or `startCluster` ("started"), with `open` for itself ("opened"),
 * or with `open` together with other programs ("shared").
 */
export type Embedding = "started" | "opened" | "shared";

/** Environment variable that passes the `Embedding` to a member's process. */
export const EMBEDDING_VARIABLE = "CAIRN_EMBEDDING";

/** In --cors of an embedded member, this origin stands for every page that is served from the same machine. */
export const LOCAL_ORIGIN = "http://localhost";
