# One member on Cloud Run. It scales to zero, because its state is in a Cloud Storage bucket.
# Replace the words in capitals and follow README.md.
apiVersion: serving.knative.dev/v1
kind: Service
metadata:
  name: cairn
  annotations:
    # Accepts requests only from the project's own networks.
    run.googleapis.com/ingress: internal
    # Limits the whole service. The annotation of the template limits only each revision. A second instance may
    # still run for a short time, which is safe.
    run.googleapis.com/maxScale: "1"
spec:
  template:
    metadata:
      annotations:
        autoscaling.knative.dev/maxScale: "1"
        run.googleapis.com/execution-environment: gen2
    spec:
      # The member reaches the bucket with the credentials of this account.
      serviceAccountName: cairn@PROJECT.iam.gserviceaccount.com
      # Cloud Run's maximum. Every open watch and keep-alive stream counts as a request.
      containerConcurrency: 1000
      # Cloud Run ends a watch after an hour, and the client must then resume it.
      timeoutSeconds: 3600
      containers:
        - image: REGION-docker.pkg.dev/PROJECT/cairn/cairn:v0.17.0
          command:
            - etcd
            - --in-memory
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://127.0.0.1:2379
            # Cloud Run terminates TLS, and the HTTP API accepts plain requests only for known host names.
            - --host-whitelist=*,cairn-NUMBER.REGION.run.app
            - --archive=gs://BUCKET/cairn
            # An instance gets no CPU time between requests, so a write must be archived before it is acknowledged.
            - --archive-sync
            # Cloud Run sends SIGKILL 10 seconds after SIGTERM.
            - --shutdown-grace-period=10s
            # These limits fit 1 GiB of memory. Change them together: see deploy/cloud/README.md.
            - --quota-backend-bytes=268435456
            - --memory-limit=900M
            - --auto-compaction-retention=1m
            - --compact-when-full
          ports:
            # gRPC needs end-to-end HTTP/2.
            - { name: h2c, containerPort: 2379 }
          resources:
            limits: { cpu: "1", memory: 1Gi }
