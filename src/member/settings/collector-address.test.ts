import { expect, test } from "bun:test";
import { collectorEndpoint } from "./collector-address.ts";

test.each([
  ["collector:4317", "collector:4317"],
  ["dns:4317", "dns:4317"],
  ["dns:collector:4317", "collector:4317"],
  ["dns:///[::1]:4317", "[::1]:4317"],
  ["passthrough:///10.0.0.1:4317", "10.0.0.1:4317"],
  ["http://collector:4317/", "http://collector:4317"],
  ["unix:///run/otel.sock", "unix:///run/otel.sock"],
  ["unix-abstract:otel", "unix:\0otel"],
  ["", null],
  ["collector", null],
  ["dns:///collector", null],
  ["http://collector", null],
  ["collector:65536", null],
  ["dns://10.0.0.53/collector:4317", null],
  ["unix://", null],
])("the collector's address %j is the endpoint %j", (address, endpoint) => {
  expect(collectorEndpoint(address)).toBe(endpoint);
});
