# One member without a volume, for applications: its state is in the archive. Three members are in statefulset.yaml.
# Replace BUCKET, and put AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY into the secret `cairn-archive`.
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
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cairn
  labels: { app: cairn }
spec:
  replicas: 1
  # Overlapping pods are safe, but a takeover is immediate only after a clean stop.
  strategy: { type: Recreate }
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
        seccompProfile: { type: RuntimeDefault }
      volumes:
        # Recovery commands need temporary files.
        - { name: tmp, emptyDir: {} }
      containers:
        - name: etcd
          image: cairn:v0.17.0
          command:
            - etcd
            - --in-memory
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://cairn:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --archive=s3://BUCKET/cairn
            - --archive-sync
            # Change it together with terminationGracePeriodSeconds.
            - --shutdown-grace-period=30s
            # These limits fit 1 GiB of memory. Change them together: see deploy/cloud/README.md.
            - --quota-backend-bytes=268435456
            - --memory-limit=900M
            - --auto-compaction-retention=1m
            - --compact-when-full
          envFrom:
            - secretRef: { name: cairn-archive }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: http-metrics, containerPort: 2381 }
          resources:
            requests: { cpu: 100m, memory: 1Gi }
            limits: { memory: 1Gi }
          startupProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 1
            failureThreshold: 300
          # A replaced pod fails /readyz on purpose. If it were restarted, it would take the cluster back.
          livenessProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http-metrics }
            periodSeconds: 2
            timeoutSeconds: 5
