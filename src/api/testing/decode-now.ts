/** Decodes requests without limits or pauses, for tests. */
import { runSteps } from "../../base/budget.ts";
import { EtcdError } from "../errors.ts";
import { decodeJson } from "../json/json-decode.ts";
import { OPEN_POLICY, RequestMeter } from "../request-meter.ts";

type JsonDecoded =
  { readonly ok: true; readonly message: unknown } | { readonly ok: false; readonly error: string };

export function openMeter(): RequestMeter {
  return new RequestMeter(OPEN_POLICY, null as never, () => true);
}

export function decodeJsonNow(type: string, body: Uint8Array): JsonDecoded {
  const message = runSteps(decodeJson(type, body, openMeter()));
  return message instanceof EtcdError
    ? { ok: false, error: message.message }
    : { ok: true, message };
}
