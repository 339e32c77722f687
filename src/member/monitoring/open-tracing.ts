/** Sets up tracing from the settings. Creates nothing while tracing is off. */
import { BunRandom } from "../../io/bun/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import type { Clock } from "../../io/index.ts";
import { collectorEndpoint } from "../settings/collector-address.ts";
import type { Config } from "../settings/flag-table.ts";
import { Tracing } from "../tracing/index.ts";

/** `attributes` has the form of OTEL_RESOURCE_ATTRIBUTES. */
export function openTracing(
  config: Config,
  clock: Clock,
  log: RootLogger,
  attributes: string,
): Tracing | null {
  if (!config["enable-distributed-tracing"]) return null;
  const resource = parseAttributes(attributes);
  resource.set("service.name", config["distributed-tracing-service-name"]);
  const instance = config["distributed-tracing-instance-id"];
  if (instance !== "") resource.set("service.instance.id", instance);
  log.info("distributed tracing setup enabled");
  return new Tracing({
    clock,
    random: new BunRandom(),
    logger: log.named("tracing"),
    address: collectorEndpoint(config["distributed-tracing-address"])!,
    samplesPerMillion: config["distributed-tracing-sampling-rate"],
    resource,
  });
}

/** Parses OpenTelemetry's attributes of a process: key=value,key=value. */
function parseAttributes(text: string): Map<string, string> {
  const attributes = new Map<string, string>();
  for (const pair of text.split(",")) {
    const equals = pair.indexOf("=");
    const key = pair.slice(0, equals).trim();
    if (equals > 0 && key !== "")
      attributes.set(key, percentDecoded(pair.slice(equals + 1).trim()));
  }
  return attributes;
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
