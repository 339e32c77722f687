# A cluster of three members, for applications in Kubernetes that need etcd.
# Create the certificates first (deploy/README.md) and put them into the secret `cairn-tls`:
# ca.crt, server.crt, server.key, peer.crt, peer.key.
apiVersion: v1
kind: Service
metadata:
  name: cairn-peers
  labels: { app: cairn }
spec:
  # Members must find each other before any of them is ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: cairn }
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
---
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: { app: cairn }
spec:
  selector: { app: cairn }
  ports:
    - { name: client, port: 2379 }
    - { name: http-metrics, port: 2381 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
  labels: { app: cairn }
spec:
  # The quorum is two of three members, so only one may be evicted at a time.
  maxUnavailable: 1
  selector:
    matchLabels: { app: cairn }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
  labels: { app: cairn }
spec:
  serviceName: cairn-peers
  replicas: 3
  # A new cluster forms only when a majority runs, so no pod may wait for the one before it.
  podManagementPolicy: Parallel
  # A rolling update would stop a member even while another one is down. deploy/README.md shows how to restart them.
  # The null makes `kubectl apply` remove the default that Kubernetes has added to an existing StatefulSet.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels: { app: cairn }
  template:
    metadata:
      labels: { app: cairn }
    spec:
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: cairn }
      containers:
        - name: etcd
          image: cairn:v0.17.0
          command:
            - etcd
            - --name=$(POD)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD).cairn-peers.$(NAMESPACE).svc:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD).cairn-peers.$(NAMESPACE).svc:2380
            - --initial-cluster=cairn-0=https://cairn-0.cairn-peers.$(NAMESPACE).svc:2380,cairn-1=https://cairn-1.cairn-peers.$(NAMESPACE).svc:2380,cairn-2=https://cairn-2.cairn-peers.$(NAMESPACE).svc:2380
            - --initial-cluster-token=$(NAMESPACE)/cairn
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --compact-when-full
            - --client-cert-auth
            - --trusted-ca-file=/tls/ca.crt
            - --cert-file=/tls/server.crt
            - --key-file=/tls/server.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/tls/ca.crt
            - --peer-cert-file=/tls/peer.crt
            - --peer-key-file=/tls/peer.key
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # Recovery commands need temporary files, and only the data volume is writable.
            - { name: TMPDIR, value: /var/lib/etcd }
            # For `kubectl exec cairn-0 -- etcdctl …`.
            - { name: ETCDCTL_ENDPOINTS, value: "https://127.0.0.1:2379" }
            - { name: ETCDCTL_CACERT, value: /tls/ca.crt }
            - { name: ETCDCTL_CERT, value: /tls/server.crt }
            - { name: ETCDCTL_KEY, value: /tls/server.key }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: http-metrics, containerPort: 2381 }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 2Gi }
          startupProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http-metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: cairn-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
