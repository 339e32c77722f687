/** Returns a response with a known length, so that HTTP/1.1 needs no chunks. */
export function sizedResponse(
  body: string | Uint8Array,
  status: number,
  headers: Record<string, string>,
): Response {
  return new Response(body, {
    status,
    headers: { ...headers, "Content-Length": String(Buffer.byteLength(body)) },
  });
}
