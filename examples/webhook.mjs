// A handler for AWS Lambda that handles each webhook once, however many instances run. They share only a bucket.
import { open } from "cairn-kv";

let kv;

/** `event` is a request to a function URL, with a body like { "id": "e1", "amount": 5 }. Check its signature first. */
export async function handler(event) {
  const { id, amount } = parseBody(event) ?? {};
  if (typeof id !== "string" || !Number.isSafeInteger(amount))
    return { statusCode: 400, body: "expected JSON with a string id and an integer amount" };
  // Opening the store here, and not at the top, keeps it out of any snapshot of the initialized function.
  kv ??= await open(process.env.STORE, { shared: true, history: "1h", timeout: "25s" });
  // The effect commits together with the record of the delivery, so a crash cannot separate them.
  const isNew = await kv.transaction(async (t) => {
    const [seen, total] = await Promise.all([t.get(["seen", id]), t.get("total")]);
    if (seen) return false;
    // The TTL must outlast the sender's retries. A store holds about 90,000 records, so 4 h suit three webhooks a second.
    t.put(["seen", id], "", { ttl: "4h" });
    // All webhooks conflict on this key, which limits their rate.
    t.put("total", { json: (total?.json() ?? 0) + amount });
    return true;
  });
  return { statusCode: 200, body: isNew ? "handled" : "duplicate" };
}

function parseBody({ body, isBase64Encoded }) {
  try {
    return JSON.parse(Buffer.from(body, isBase64Encoded ? "base64" : "utf8").toString());
  } catch {
    return null;
  }
}
