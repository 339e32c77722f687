import { Hono } from "hono";
import type { RequestInfo } from "../fetch/fetch-handler.ts";
import type { Part } from "../fetch/part.ts";
import { onlyGet } from "./text-response.ts";

export type Page = (request: Request, info: RequestInfo) => Response | Promise<Response>;

/** Serves pages by their paths, only for GET. */
export function pagesPart(pages: Iterable<readonly [path: string, page: Page]>): Part {
  const part: Part = new Hono();
  for (const [path, page] of pages) {
    part.all(path, ({ req, env }) => (req.method === "GET" ? page(req.raw, env) : onlyGet()));
  }
  return part;
}
