# One member on Cloud Run. No instance runs while nobody asks: the state is in the archive.
# Replace the words in capitals, make the secrets, then: gcloud run services replace cloud-run.yaml
apiVersion: serving.knative.dev/v1
kind: Service
metadata:
  name: cairn
  annotations:
    # Only from the project's own networks.
    run.googleapis.com/ingress: internal
spec:
  template:
    metadata:
      annotations:
        autoscaling.knative.dev/maxScale: "1"
    spec:
      containerConcurrency: 1000
      # A watch ends after an hour, and clients begin it again.
      timeoutSeconds: 3600
      containers:
        - image: REGION-docker.pkg.dev/PROJECT/cairn/cairn:v0.3.0
          command:
            - etcd
            - --in-memory
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://127.0.0.1:2379
            - --archive=s3://BUCKET/cairn
            # Between requests an instance has no processor, so a write must be archived when it is acknowledged.
            - --archive-sync
          ports:
            # gRPC needs HTTP/2 as far as the member.
            - { name: h2c, containerPort: 2379 }
          env:
            - { name: AWS_REGION, value: eu-central-1 }
            - name: AWS_ACCESS_KEY_ID
              valueFrom: { secretKeyRef: { name: cairn-access-key-id, key: latest } }
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom: { secretKeyRef: { name: cairn-secret-access-key, key: latest } }
          resources:
            limits: { cpu: "1", memory: 1Gi }
