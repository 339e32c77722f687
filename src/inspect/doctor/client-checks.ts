/** Names the connected clients whose certificate will stop working. */

import { utf8 } from "../../base/bytes.ts";
import { goQuote } from "../../base/go-quote.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { expiryDate } from "./expiry-name.ts";
import type { Finding } from "./finding.ts";
import { reporting } from "./member-check.ts";
import type { ClientsReport } from "./member-report.ts";

export function connectedClientFindings(facts: ClusterFacts): Finding[] {
  const reports = reporting(facts).map(({ report }) => report);
  return [
    ...expiryFindings(reports.flatMap((each) => each.expiringClients ?? [])),
    ...authorityFindings(reports.flatMap((each) => each.clientsOfEarlierCa ?? [])),
  ];
}

/** The names are only in the remedy, because the description may become the summary. */
function expiryFindings(lists: readonly ClientsReport[]): Finding[] {
  const times = lists.flatMap(({ clients }) => clients.map(({ time }) => time));
  if (times.length === 0) return [];
  const date = expiryDate({ time: Math.min(...times) });
  const what = `A connected client uses a certificate that is only valid until ${date}.`;
  const remedy =
    `Renew the certificates of ${clientsText(lists)}. Then restart these programs, ` +
    "because many read their certificate only once.";
  return [{ severity: "risk", what, remedy }];
}

/** This is a note, because a site may trust two CAs permanently. During a replacement, it precedes an outage. */
function authorityFindings(lists: readonly ClientsReport[]): Finding[] {
  if (lists.every(({ count }) => count === 0)) return [];
  const what = `These connected clients do not use the last CA in --trusted-ca-file: ${clientsText(lists)}.`;
  const remedy =
    "If you are replacing the CA, reissue their certificates and restart them before the members get " +
    "theirs, as docs/guides/certificates.md describes.";
  return [{ severity: "note", what, remedy, mayBeFault: true }];
}

function clientsText(lists: readonly ClientsReport[]): string {
  const names = lists
    .flatMap(({ clients }) => clients)
    .map(({ name, host }) => `${goQuote(utf8(name))}${host && ` at ${host}`}`);
  const isCut = lists.some(({ clients, count }) => count > clients.length);
  return `${[...new Set(names)].join(", ")}${isCut ? " and others" : ""}`;
}
