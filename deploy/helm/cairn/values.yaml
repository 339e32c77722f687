# Number of voting members: 1, 3 or 5. Change it with `helm upgrade`.
size: 3
# Stops all members and keeps their volumes. Without volumes, they later continue from the archive.
paused: false

image:
  repository: cairn
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# The chart also honors imageRegistry, imagePullSecrets, storageClass and defaultStorageClass in `global`.

# Name of the StatefulSet and the client service. The default is RELEASE-cairn, or RELEASE if it contains "cairn".
fullnameOverride: ""
clusterDomain: cluster.local
# Identifies the cluster to joining members and in the archive. The default is NAMESPACE/NAME. Never change it.
clusterToken: ""

# Maximum size of the database, in Mi or Gi.
quota: 2Gi
# How much history automatic compaction keeps. With "0", history is compacted only when the quota is reached.
compactionRetention: 1h
# Without limits.memory, the limit is the quota plus 512Mi.
resources:
  requests:
    cpu: 100m
    memory: 256Mi

persistence:
  # With false, the members use an emptyDir, and archive.url is required.
  enabled: true
  # Four times the quota. The README describes how to increase it later.
  size: 8Gi
  # The default storage class is used if this is empty.
  storageClass: ""

tls:
  # Encrypts the traffic of clients.
  clients: true
  # Clients must present a certificate. This only applies if `clients` is true.
  requireClientCertificate: true
  # Mutual TLS between members. Without it, they use a generated join secret. It cannot be changed after the installation.
  peers: true
  # Where the certificates come from: helm (a hook generates them), certManager or existing.
  source: helm
  certManager:
    # An issuer that fills in ca.crt, such as {name: my-ca, kind: ClusterIssuer}. If empty, the chart creates a CA.
    issuerRef: {}
    duration: 8760h
    # Set this under Argo CD if chart 0.3.0 first installed the release with an issuerRef. Helm and Flux detect that case.
    keepCommonNames: false
  # Names of your own secrets, each with the keys tls.crt, tls.key and ca.crt.
  existing:
    serverSecret: ""
    clientSecret: ""
    peerSecret: ""
    # Common name of the certificate in peerSecret. Only this name is accepted as a member.
    peerCommonName: ""

# If either a password or a secret is given, the chart creates the user root and enables authentication.
auth:
  rootPassword: ""
  existingSecret: ""
  existingSecretKey: root-password

archive:
  # An s3://, gs://, azblob:// or file:// address. The archive is off if this is empty.
  url: ""
  # URL of a store that is not the default endpoint of its cloud.
  endpoint: ""
  # A secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID. A cloud role needs none.
  credentialsSecret: ""
  # A secret with the encryption keys of the archive under the key `keys`.
  encryptionSecret: ""
  # Restores from the archive even if the members did not stop cleanly. This loses the writes that were not archived.
  wakeAfterCrash: false

serviceAccount:
  create: true
  name: ""
  # For a cloud role, such as eks.amazonaws.com/role-arn.
  annotations: {}

service:
  type: ClusterIP
  annotations: {}
  # Additional DNS names for the server certificate that the chart or cert-manager issues.
  extraDnsNames: []

monitoring:
  # Creates a ServiceMonitor for the Prometheus operator.
  enabled: false
  # Also creates a PrometheusRule with cairn's alerts.
  alerts: true
  interval: 15s
  # Labels by which your Prometheus selects both objects.
  labels: {}

networkPolicy:
  enabled: false
  # Lists of NetworkPolicyPeer. An empty list admits nobody but the chart's own pods.
  clientsFrom:
    - podSelector: {}
  metricsFrom:
    - namespaceSelector: {}

# Converts the volumes for etcd. It requires `paused`, and is described in the README.
exportToEtcd:
  enabled: false
  # Any image with sh and mv, such as the one that etcd ran in.
  shellImage: ""

# Lets OpenShift choose the user and the group of the pods.
openshift: false
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
# These five also apply to the pods of the hooks.
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Annotations for the pods of the members only, such as those that inject a sidecar, which would keep a hook from ending.
memberAnnotations: {}
affinity: {}
# If this is empty, the members are spread evenly over all selected nodes, even tainted ones, and over zones where possible.
# A constraint without a labelSelector selects the members.
topologySpreadConstraints: []

# Additional flags, environment variables and volumes of the members.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
