{{- $name := include "cairn.name" . }}
{{- $certificates := include "cairn.certificates" . | fromJson }}

{{- if and $certificates (eq .Values.tls.source "helm") }}
{{- /* An upgrade keeps the CA. It reissues a certificate if its secret is missing or its DNS names changed. */}}
{{- $storedCa := lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name) }}
{{- $ca := "" }}
{{- with $storedCa }}
  {{- $ca = buildCustomCert (get .data "tls.crt") (get .data "tls.key") }}
{{- else }}
  {{- $ca = genCA (printf "%s-ca" $name) 3650 }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "cairn.metadata" (list . "-ca") | nindent 2 }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
{{- range $role, $certificate := $certificates }}
{{- $names := join "," .dnsNames }}
{{- $stored := lookup "v1" "Secret" $.Release.Namespace .secret | default dict }}
{{- $data := $stored.data }}
{{- $hasNames := eq $names (dig "metadata" "annotations" "cairn/dns-names" "" $stored) }}
{{- if not (and $hasNames (eq (dig "data" "ca.crt" "" $stored) (b64enc $ca.Cert))) }}
  {{- $issued := genSignedCert .commonName (ternary (list "127.0.0.1") list (eq $role "server")) .dnsNames 3650 $ca }}
  {{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "cairn.metadata" (list $ (printf "-%s-tls" $role)) | nindent 2 }}
  annotations:
    cairn/dns-names: {{ quote $names }}
type: kubernetes.io/tls
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}

{{- if and $certificates (eq .Values.tls.source "certManager") }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- if not $issuer }}
{{- $issuer = dict "name" (printf "%s-ca" $name) "kind" "Issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "cairn.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "cairn.metadata" (list . "-ca") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }}-ca
  secretName: {{ $name }}-ca
  duration: 87600h
  # A new key would invalidate all certificates at once.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed, kind: Issuer }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "cairn.metadata" (list . "-ca") | nindent 2 }}
spec:
  ca: { secretName: {{ $name }}-ca }
{{- end }}
{{- range $role, $certificate := $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "cairn.metadata" (list $ (printf "-%s" $role)) | nindent 2 }}
spec:
  secretName: {{ .secret }}
  commonName: {{ .commonName }}
  {{- with .dnsNames }}
  dnsNames: {{ toJson . }}
  {{- end }}
  {{- if eq $role "server" }}
  ipAddresses: [127.0.0.1]
  {{- end }}
  usages: {{ prepend .usages "digital signature" | toJson }}
  duration: {{ $.Values.tls.certManager.duration }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
