import { expect, test } from "bun:test";
import { createServer } from "node:http2";
import { GrpcCode } from "../../api/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { Tracing } from "./tracing.ts";

test("a batch that the collector has aborted is sent again", async () => {
  const outcome = Promise.withResolvers<string>();
  let requests = 0;
  const collector = createServer().on("stream", (stream) => {
    if (++requests === 2) outcome.resolve("retried");
    const headers = { "content-type": "application/grpc", "grpc-status": GrpcCode.Aborted };
    stream
      .resume()
      .on("end", () => stream.destroyed || stream.respond(headers, { endStream: true }));
  });
  await new Promise<void>((done) => collector.listen(0, "127.0.0.1", done));
  const warn = () => tracing.droppedSpans.value > 0 && outcome.resolve("dropped");
  const tracing = new Tracing({
    clock: new BunClock(),
    random: new SeededRandom(1),
    logger: { debug() {}, info() {}, warn, error() {} },
    address: `127.0.0.1:${collector.address().port}`,
    samplesPerMillion: 1_000_000,
    resource: new Map(),
  });
  // A full batch is sent at once.
  for (let i = 0; i < 512; i++) tracing.tracer.start("/etcdserverpb.KV/Put", "", "").end(0, "");
  const result = await outcome.promise;
  await tracing.stop();
  collector.close();
  expect(result).toBe("retried");
});
