apiVersion: v2
name: cairn
description: A self-managing cluster of cairn, a key-value store with etcd's v3 API
type: application
version: 0.17.0
appVersion: v0.17.0
kubeVersion: ">=1.26.0-0"
keywords: [etcd, key-value, database]
