/** Reads the JSON pages of a member. The schemas have only what `doctor` uses, and ignore all other fields. */
import * as z from "zod/mini";
import { memberStatus } from "../../../api/answers/index.ts";
import { ownReport } from "../../../inspect/doctor/index.ts";
import { type MemberPage, memberPage } from "../member-page.ts";
import type { Session } from "../session.ts";

const { management, peerProblems, witness } = ownReport.shape;
const values = z.optional(z.record(z.string(), z.unknown()));
const number = z.number();

const PAGES = {
  /** Older releases lack many of the fields. */
  "/status": z.extend(z.partial(z.object(z.omit(memberStatus, { otherMembers: true }).shape)), {
    hasLeader: z.boolean(),
    connectedVoters: number,
    management,
    peerProblems,
    witness,
  }),
  "/cluster": z.object({
    members: z.array(
      z.partial(
        z.object({
          id: z.string(),
          endpoint: z.string(),
          version: z.string(),
          isLearner: z.boolean(),
          isReachable: z.boolean(),
        }),
      ),
    ),
  }),
  "/debug/top": z.object({
    space: z.array(z.object({ name: z.string(), bytes: number, keys: number, grownBytes: number })),
    unattributedBytes: number,
  }),
  /** Only root gets the reports, which are listed by member ID. */
  "/debug/vars": z.object({
    settings: values,
    diagnostics: z.optional(z.unknown()),
    reports: values,
  }),
};

type Path = keyof typeof PAGES;
export type Page<Of extends Path> = z.output<(typeof PAGES)[Of]>;

/** Returns undefined if the member lacks the page, or something else responds at its address. */
export async function jsonPage<Of extends Path>(
  session: Session,
  endpoint: string,
  path: Of,
  query = "",
): Promise<Page<Of> | undefined> {
  return parsePage(path, await memberPage(session, endpoint, path + query));
}

export function parsePage<Of extends Path>(
  path: Of,
  { status, text }: Pick<MemberPage, "status" | "text">,
): Page<Of> | undefined {
  try {
    return status === 200 ? (PAGES[path].parse(JSON.parse(text)) as Page<Of>) : undefined;
  } catch {
    return undefined;
  }
}
