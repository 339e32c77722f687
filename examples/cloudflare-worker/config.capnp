# Runs the Worker in workerd on port 8787, with a member on this machine. Wrangler does not need this file.
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    (name = "main", worker = (
      modules = [
        (name = "worker.mjs", esModule = embed "worker.mjs"),
        # workerd has no bundler, so this names the file that the export condition "workerd" selects.
        (name = "cairn-kv/client", esModule = embed "node_modules/cairn-kv/lib/client-fetch.js"),
      ],
      bindings = [(name = "CAIRN_URLS", text = "http://127.0.0.1:2379")],
      compatibilityDate = "2025-06-01",
    )),
    (name = "internet", network = (allow = ["127.0.0.1/32"])),
  ],
  sockets = [(name = "http", address = "127.0.0.1:8787", http = (), service = "main")],
);
