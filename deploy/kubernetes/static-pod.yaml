# A member with minimal privileges, for a control plane whose manifests you maintain. Replace NODE_NAME and NODE_ADDRESS.
# kubeadm overwrites this manifest in an upgrade, so with kubeadm, follow docs/guides/control-planes.md instead.
apiVersion: v1
kind: Pod
metadata:
  name: etcd
  namespace: kube-system
  labels:
    component: etcd
    tier: control-plane
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: https://NODE_ADDRESS:2379
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  securityContext:
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: etcd
      image: cairn:v0.17.0
      imagePullPolicy: IfNotPresent
      command:
        - etcd
        - --name=NODE_NAME
        - --data-dir=/var/lib/etcd
        - --advertise-client-urls=https://NODE_ADDRESS:2379
        - --listen-client-urls=https://127.0.0.1:2379,https://NODE_ADDRESS:2379
        - --initial-advertise-peer-urls=https://NODE_ADDRESS:2380
        - --listen-peer-urls=https://NODE_ADDRESS:2380
        - --initial-cluster=NODE_NAME=https://NODE_ADDRESS:2380
        - --listen-metrics-urls=http://127.0.0.1:2381
        - --client-cert-auth=true
        - --cert-file=/etc/kubernetes/pki/etcd/server.crt
        - --key-file=/etc/kubernetes/pki/etcd/server.key
        - --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
        - --peer-client-cert-auth=true
        - --peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt
        - --peer-key-file=/etc/kubernetes/pki/etcd/peer.key
        - --peer-trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
      # On a control plane node, etcd's files belong to root.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
          add: [DAC_OVERRIDE]
      ports:
        - name: probe-port
          containerPort: 2381
      resources:
        requests:
          cpu: 100m
          memory: 100Mi
      startupProbe:
        httpGet: { host: 127.0.0.1, path: /readyz, port: probe-port, scheme: HTTP }
        initialDelaySeconds: 10
        periodSeconds: 10
        timeoutSeconds: 15
        failureThreshold: 24
      livenessProbe:
        httpGet: { host: 127.0.0.1, path: /livez, port: probe-port, scheme: HTTP }
        periodSeconds: 10
        timeoutSeconds: 15
        failureThreshold: 8
      readinessProbe:
        httpGet: { host: 127.0.0.1, path: /readyz, port: probe-port, scheme: HTTP }
        periodSeconds: 1
        timeoutSeconds: 15
        failureThreshold: 3
      volumeMounts:
        - name: etcd-data
          mountPath: /var/lib/etcd
        - name: etcd-certs
          mountPath: /etc/kubernetes/pki/etcd
          readOnly: true
        - name: tmp
          mountPath: /tmp
  volumes:
    # Recovery commands need temporary files.
    - name: tmp
      emptyDir: {}
    - name: etcd-data
      hostPath: { path: /var/lib/etcd, type: DirectoryOrCreate }
    - name: etcd-certs
      hostPath: { path: /etc/kubernetes/pki/etcd, type: DirectoryOrCreate }
