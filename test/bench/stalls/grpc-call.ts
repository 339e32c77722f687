/** Makes gRPC calls whose responses are counted and dropped. */
import type { ClientHttp2Session } from "node:http2";
import { ProtoWriter } from "../../../src/api/index.ts";

export interface Outcome {
  readonly error: string | null;
  readonly bytes: number;
}

/** Returns a request with gRPC's length prefix. */
export function message<Request>(
  encode: (writer: ProtoWriter, request: Request) => void,
  request: Request,
): Buffer {
  const writer = new ProtoWriter(256);
  encode(writer, request);
  const bytes = Buffer.concat([Buffer.alloc(5), writer.finish()]);
  bytes.writeUInt32BE(bytes.length - 5, 1);
  return bytes;
}

/** With `isEnough`, the call is a stream that is closed as soon as that function returns true. */
export function call(
  session: ClientHttp2Session,
  method: string,
  request: Uint8Array,
  isEnough?: (chunk: Buffer) => boolean,
): Promise<Outcome> {
  return new Promise((resolve) => {
    const outcome = { error: "connection lost" as string | null, bytes: 0 };
    const noteStatus = (headers): void => {
      if (!("grpc-status" in headers)) return;
      const isOk = headers["grpc-status"] === "0";
      outcome.error = isOk ? null : decodeURIComponent(headers["grpc-message"]);
    };
    const stream = session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
      te: "trailers",
    });
    stream.on("response", noteStatus).on("trailers", noteStatus);
    stream.on("error", () => {}).on("close", () => resolve(outcome));
    stream.on("data", (chunk: Buffer) => {
      outcome.bytes += chunk.length;
      if (isEnough?.(chunk) !== true) return;
      resolve({ error: null, bytes: outcome.bytes });
      stream.close();
    });
    if (isEnough === undefined) stream.end(request);
    else stream.write(request);
  });
}
