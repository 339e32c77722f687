// A store for express-session: app.use(session({ store: new SessionStore(kv), secret, resave: false }))
// Get the client with open("./store", { history: "1h" }), so that old sessions do not fill the store.
import session from "express-session";

export class SessionStore extends session.Store {
  #sessions;

  constructor(kv, prefix = "sessions/") {
    super();
    this.#sessions = kv.namespace(prefix);
  }

  get(id, callback) {
    settle(
      this.#sessions.get([id]).then((entry) => entry?.json() ?? null),
      callback,
    );
  }

  set(id, data, callback) {
    settle(this.#sessions.put([id], { json: data }, { ttl: ttlOf(data) }), callback);
  }

  /** Moves only the deadline, so it neither overwrites a concurrent change nor brings back a session that has ended. */
  touch(id, data, callback) {
    settle(this.#sessions.refresh([id], { ttl: ttlOf(data) }), callback);
  }

  destroy(id, callback) {
    settle(this.#sessions.delete([id]), callback);
  }
}

/** A session lasts as long as its cookie, or for a day if the cookie has no expiry. */
function ttlOf({ cookie }) {
  return cookie.expires ? `${Math.max(1, new Date(cookie.expires) - Date.now())}ms` : "1d";
}

function settle(promise, callback = () => {}) {
  promise.then((result) => callback(null, result), callback);
}
