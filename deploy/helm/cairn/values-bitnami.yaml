# Values for the volumes of Bitnami's etcd chart with its default settings. The README has the procedure.
# Also set fullnameOverride to the name of its StatefulSet, and size to its replicaCount.
tls:
  clients: false
  peers: false
auth:
  existingSecret: etcd-root
  existingSecretKey: etcd-root-password
# The files keep their owner, so that Bitnami's image can use them again.
podSecurityContext:
  runAsUser: 1001
  runAsGroup: 1001
  fsGroup: 1001
# Bitnami's chart does not compact by default, and clients may rely on the history.
compactionRetention: "0"
