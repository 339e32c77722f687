# Three self-managed members without TLS, for development. deploy/README.md explains how to start them.
x-member: &member
  image: cairn:v0.17.0
  restart: unless-stopped
  # Longer than --shutdown-grace-period, so that a member is not killed while it shuts down.
  stop_grace_period: 35s
  environment:
    ETCD_SELF_MANAGED: "true"
    ETCD_COMPACT_WHEN_FULL: "true"
    ETCD_DATA_DIR: /var/lib/etcd/data
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: m1=http://m1:2380,m2=http://m2:2380,m3=http://m3:2380
    ETCD_INITIAL_CLUSTER_TOKEN: compose
    ETCD_JOIN_SECRET: ${JOIN_SECRET:?set JOIN_SECRET in .env}

services:
  m1:
    <<: *member
    command: etcd --name m1 --advertise-client-urls http://m1:2379 --initial-advertise-peer-urls http://m1:2380
    ports: ["127.0.0.1:12379:2379"]
    volumes: ["m1:/var/lib/etcd"]
  m2:
    <<: *member
    command: etcd --name m2 --advertise-client-urls http://m2:2379 --initial-advertise-peer-urls http://m2:2380
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["m2:/var/lib/etcd"]
  m3:
    <<: *member
    command: etcd --name m3 --advertise-client-urls http://m3:2379 --initial-advertise-peer-urls http://m3:2380
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["m3:/var/lib/etcd"]

volumes:
  m1:
  m2:
  m3:
