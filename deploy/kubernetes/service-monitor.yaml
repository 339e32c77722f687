# Tells the Prometheus operator to read the metrics of statefulset.yaml's members.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: cairn
  labels: { app: cairn }
spec:
  jobLabel: app
  selector:
    matchLabels: { app: cairn }
  endpoints:
    # Only the service `cairn` has this port, so each member is scraped once.
    - port: http-metrics
      interval: 15s
