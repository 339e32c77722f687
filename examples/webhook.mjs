// A function that handles each webhook once, however many instances the platform runs. They share only a bucket.
import { open } from "cairn-kv";

let kv;

/** `event` has the form of a Lambda function URL's request, and its body is like { "id": "e1", "amount": 5 }. */
export async function handler(event) {
  // Opening here, and not at the top, keeps the store out of a platform's snapshot.
  kv ??= await open(process.env.STORE, { shared: true, history: "1h" });
  const { id, amount } = JSON.parse(event.body);
  // The effect commits together with the record of the delivery, so a crash cannot separate them.
  const isNew = await kv.transaction(async (t) => {
    const [seen, total] = await Promise.all([t.get(`seen/${id}`), t.get("total")]);
    if (seen) return false;
    t.put(`seen/${id}`, "", { ttl: "72h" });
    t.put("total", String(Number(total?.text() ?? 0) + amount));
    return true;
  });
  return { statusCode: 200, body: isNew ? "handled" : "duplicate" };
}
