{{/* Rejects values that the schema cannot check. */}}
{{- define "cairn.validate" -}}
{{- range list "Names" "Storage" "Settings" "Pod" "Upgrade" -}}
  {{- include (printf "cairn.validate%s" .) $ -}}
{{- end -}}
{{- /* Installed releases may hold such values, so an upgrade only reports them in its notes. */ -}}
{{- with and .Release.IsInstall (include "cairn.ignoredValues" .) -}}
  {{- fail . -}}
{{- end -}}
{{- end -}}

{{- define "cairn.validateNames" -}}
{{- $name := include "cairn.name" . -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" $name) -}}
  {{- fail (printf "%s is not a valid name for a service: set fullnameOverride" $name) -}}
{{- end -}}
{{- /* All charts of a release share this dict. */ -}}
{{- $key := printf "cairn/%s" $name -}}
{{- if ne (get .Release $key | default .Template.BasePath) .Template.BasePath -}}
  {{- fail (printf "two copies of the chart are named %s: set a different fullnameOverride for each" $name) -}}
{{- end -}}
{{- $_ := set .Release $key .Template.BasePath -}}
{{- if regexMatch "^v?0\\.([0-9]|1[0-5])\\.[0-9]+(-aot)?$" .Values.image.tag -}}
  {{- fail "the chart requires cairn 0.16.0 or later: clear image.tag, or set it to a newer release" -}}
{{- end -}}
{{- $account := .Values.serviceAccount -}}
{{- if and $account.create (has $account.name (list "default" (printf "%s-prepare" $name) (printf "%s-finish" $name) (printf "%s-doctor" $name))) -}}
  {{- fail (printf "serviceAccount.name cannot be %s, because another service account has that name" $account.name) -}}
{{- end -}}
{{- range keys (.Values.monitoring.labels | default dict) -}}
  {{- if hasKey (include "cairn.labels" $ | fromYaml) . -}}
    {{- fail (printf "monitoring.labels cannot have %s, because the chart sets it" .) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.auth.rootPassword .Values.auth.existingSecret -}}
  {{- fail "set either auth.rootPassword or auth.existingSecret, not both" -}}
{{- end -}}
{{- $manager := .Values.tls.certManager -}}
{{- if and $manager.issuerRef (not $manager.issuerRef.name) -}}
  {{- fail "tls.certManager.issuerRef.name is required" -}}
{{- end -}}
{{- if lt (toDate "2006-01-02Z07" "1970-01-01Z" | dateModify $manager.duration | unixEpoch | atoi) 3600 -}}
  {{- fail "tls.certManager.duration must be at least 1h" -}}
{{- end -}}
{{- end -}}

{{- define "cairn.validateStorage" -}}
{{- $archive := .Values.archive -}}
{{- $hasVolumes := .Values.persistence.enabled -}}
{{- if not (or $hasVolumes $archive.url) -}}
  {{- fail "persistence.enabled=false requires archive.url, or the data is lost when all pods stop" -}}
{{- end -}}
{{- range list "endpoint" "credentialsSecret" "encryptionSecret" "wakeAfterCrash" -}}
  {{- if and (get $archive .) (not $archive.url) -}}
    {{- fail (printf "archive.%s requires archive.url" .) -}}
  {{- end -}}
{{- end -}}
{{- if hasPrefix "file://" $archive.url -}}
  {{- $path := printf "%s/" (trimPrefix "file://" $archive.url | clean) -}}
  {{- $isKept := and $hasVolumes (eq (int .Values.size) 1) (hasPrefix "/var/lib/etcd/" $path) -}}
  {{- range $mount := .Values.extraVolumeMounts -}}
    {{- range $.Values.extraVolumes -}}
      {{- if and (eq .name $mount.name) (hasPrefix (printf "%s/" (clean $mount.mountPath)) $path) -}}
        {{- $isKept = and (not $mount.readOnly) (omit . "name" "emptyDir" "ephemeral" "configMap" "secret" "projected") -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if not $isKept -}}
    {{- fail "a file:// archive.url must be on a writable volume in extraVolumeMounts that all members share and that outlives them" -}}
  {{- end -}}
  {{- if hasPrefix (printf "%s/" (include "cairn.dataDirectory" .)) $path -}}
    {{- fail "archive.url cannot be in the data directory, whose files a member moves and deletes" -}}
  {{- end -}}
  {{- if $archive.endpoint -}}
    {{- fail "archive.endpoint cannot be used with a file:// archive.url" -}}
  {{- end -}}
{{- end -}}
{{- $key := ternary "persistence.size" "resources.limits.ephemeral-storage" $hasVolumes -}}
{{- $limit := get (include "cairn.resources" . | fromJson).limits "ephemeral-storage" -}}
{{- with ternary .Values.persistence.size $limit $hasVolumes -}}
  {{- if lt (include "cairn.quantity" . | float64) (mulf 2 (include "cairn.quotaBytes" $ | float64)) -}}
    {{- fail (printf "%s must be at least twice the quota, to hold a snapshot beside the database; make it four times the quota, so that restores and restore tests have room too" $key) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.exportToEtcd.enabled (not (and .Values.paused $hasVolumes)) -}}
  {{- fail "exportToEtcd requires paused=true and persistence.enabled=true" -}}
{{- end -}}
{{- if and .Values.exportToEtcd.enabled (ne (include "cairn.dataDirectory" .) "/var/lib/etcd/data") -}}
  {{- fail "exportToEtcd cannot be used with another --data-dir in extraArgs: run `cairn util export` on each volume instead" -}}
{{- end -}}
{{- end -}}

{{/* Rejects what Kubernetes would reject. It checks a StatefulSet less strictly than the pods that it creates later. */}}
{{- define "cairn.validatePod" -}}
{{- $own := append (include "cairn.secretMounts" . | fromYamlArray) (dict "name" "data" "mountPath" "/var/lib/etcd") -}}
{{- $volumes := concat $own (.Values.extraVolumes | default list) -}}
{{- $variables := concat (include "cairn.memberEnv" . | fromYamlArray) (.Values.extraEnv | default list) -}}
{{- include "cairn.validateUnique" (list "extraVolumes" $volumes (list "name")) -}}
{{- include "cairn.validateUnique" (list "extraVolumeMounts" .Values.extraVolumeMounts (list "mountPath")) -}}
{{- include "cairn.validateUnique" (list "extraEnv" $variables (list "name")) -}}
{{- $spread := list "topologyKey" "whenUnsatisfiable" -}}
{{- include "cairn.validateUnique" (list "topologySpreadConstraints" .Values.topologySpreadConstraints $spread) -}}
{{- $names := list -}}
{{- range $volumes -}}
  {{- $names = append $names .name -}}
{{- end -}}
{{- $data := printf "%s/" (include "cairn.dataDirectory" .) -}}
{{- range .Values.extraVolumeMounts -}}
  {{- if not (has .name $names) -}}
    {{- fail (printf "extraVolumeMounts refers to the volume %s, which is not in extraVolumes" .name) -}}
  {{- end -}}
  {{- $path := printf "/%s" .mountPath | clean -}}
  {{- $prefix := printf "%s/" (trimSuffix "/" $path) -}}
  {{- if or (hasPrefix $prefix $data) (hasPrefix $data $prefix) -}}
    {{- fail (printf "extraVolumeMounts cannot have %s, because it overlaps the data directory %s" .mountPath $data) -}}
  {{- end -}}
  {{- range $own -}}
    {{- if eq .mountPath $path -}}
      {{- fail (printf "extraVolumeMounts has %s, which is already in use" $path) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $resources := include "cairn.resources" . | fromJson -}}
{{- range $key, $request := $resources.requests -}}
  {{- $limit := get $resources.limits $key | toString -}}
  {{- $difference := subf (include "cairn.quantity" $limit | float64) (include "cairn.quantity" $request | float64) -}}
  {{- if and $limit (lt $difference 0.0) -}}
    {{- fail (printf "resources.requests.%s must not exceed resources.limits.%s, which is %s" $key $key $limit) -}}
  {{- else if and (regexMatch "/|^hugepages-" $key) (ne $difference 0.0) -}}
    {{- fail (printf "resources.requests.%s must equal resources.limits.%s" $key $key) -}}
  {{- end -}}
{{- end -}}
{{- $security := .Values.podSecurityContext | default dict -}}
{{- if and $security.runAsNonRoot (eq (toString $security.runAsUser) "0") -}}
  {{- fail "podSecurityContext.runAsUser=0 contradicts podSecurityContext.runAsNonRoot" -}}
{{- end -}}
{{- end -}}

{{/* The argument is a list of the value's name, its items including the chart's own, and the keys that identify an item. */}}
{{- define "cairn.validateUnique" -}}
{{- $seen := dict -}}
{{- range $item := index . 1 -}}
  {{- $id := list -}}
  {{- range last $ -}}
    {{- $id = append $id (get $item .) -}}
  {{- end -}}
  {{- if hasKey $seen (join " " $id) -}}
    {{- fail (printf "%s has %s, which is already in use" (first $) (join " " $id)) -}}
  {{- end -}}
  {{- $_ := set $seen (join " " $id) true -}}
{{- end -}}
{{- end -}}

{{/* Compares the values with the installed release, if the chart is rendered with access to the cluster. */}}
{{- define "cairn.validateUpgrade" -}}
{{- $name := include "cairn.name" . -}}
{{- $installed := include "cairn.installed" . | fromJson -}}
{{- if and .Release.IsUpgrade (not $installed) -}}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
    {{- $labels := .metadata.labels | default dict -}}
    {{- $isOwnChart := regexMatch (printf "^%s-[0-9]+\\." $.Chart.Name) (get $labels "helm.sh/chart") -}}
    {{- $isOwnRelease := eq (get $labels "app.kubernetes.io/instance") $.Release.Name -}}
    {{- if and $isOwnChart $isOwnRelease (eq (get $labels "app.kubernetes.io/name") "cairn") -}}
      {{- fail (printf "fullnameOverride cannot be changed, because an empty cluster would replace %s" .metadata.name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $isStopped := or .Values.paused (eq (dig "spec" "replicas" 1 $installed | int) 0) -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" $name) -}}
  {{- if not (contains (include "cairn.peerUrl" (list $ (printf "%s-0" $name))) .data.ETCD_INITIAL_CLUSTER) -}}
    {{- fail "tls.peers and clusterDomain cannot be changed, because they are part of the members' peer URLs" -}}
  {{- end -}}
  {{- if ne .data.ETCD_INITIAL_CLUSTER_TOKEN (include "cairn.token" $) -}}
    {{- fail "clusterToken cannot be changed, because members need it to join and to find their archive" -}}
  {{- end -}}
  {{- /* A stopped cluster cannot be asked for its size, but it was started with this many founders. */ -}}
  {{- if and $isStopped (ne (len (splitList "," .data.ETCD_INITIAL_CLUSTER)) (int $.Values.size)) -}}
    {{- fail "a paused cluster cannot be resized: change the size in a separate upgrade, while the cluster is running" -}}
  {{- end -}}
{{- end -}}
{{- with $installed.spec -}}
  {{- $persistence := $.Values.persistence -}}
  {{- if ne (not (empty .volumeClaimTemplates)) $persistence.enabled -}}
    {{- fail "persistence.enabled cannot be changed, because Kubernetes does not allow it" -}}
  {{- end -}}
  {{- $directory := include "cairn.dataDirectoryOf" (first .template.spec.containers).command -}}
  {{- if and $persistence.enabled (ne $directory (include "cairn.dataDirectory" $)) -}}
    {{- fail (printf "the data directory cannot be changed, because the members would start without their data: set --data-dir=%s in extraArgs" $directory) -}}
  {{- end -}}
  {{- range .volumeClaimTemplates -}}
    {{- if ne (.spec.storageClassName | default "") (include "cairn.storageClass" $) -}}
      {{- fail "persistence.storageClass cannot be changed, because Kubernetes does not allow it" -}}
    {{- end -}}
    {{- if ne (include "cairn.quantity" .spec.resources.requests.storage) (include "cairn.quantity" $persistence.size) -}}
      {{- fail "persistence.size cannot be changed by an upgrade alone: see \"Growing the quota and the volumes\" in the chart's README" -}}
    {{- end -}}
  {{- end -}}
  {{- if and (not $persistence.enabled) (or $isStopped (eq (int $.Values.size) 1)) -}}
    {{- $address := splitList "?" $.Values.archive.url | first | trimSuffix "/" | printf "--archive=%s" -}}
    {{- range (first .template.spec.containers).command -}}
      {{- if and (hasPrefix "--archive=" .) (ne (splitList "?" . | first | trimSuffix "/") $address) -}}
        {{- fail "archive.url cannot be changed while the archive has the only copy of the data: run 3 members first" -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Has a line for each value that differs from its default, but has no effect. */}}
{{- define "cairn.ignoredValues" -}}
{{- $v := .Values -}}
{{- $tls := $v.tls -}}
{{- $isExisting := eq $tls.source "existing" -}}
{{- $flags := printf "%s " (join " " $v.extraArgs) -}}
{{- $security := $v.podSecurityContext | default dict -}}
{{- $ids := without (pick $security "runAsUser" "runAsGroup" "fsGroup" | values | toStrings) "65532" -}}
{{- $own := pick ($v.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "cairn/cluster" -}}
{{- $policy := $v.networkPolicy -}}
{{- $hasOwnPeers := ne (toJson (list $policy.clientsFrom $policy.metricsFrom)) `[[{"podSelector":{}}],[{"namespaceSelector":{}}]]` -}}
{{- $monitoring := $v.monitoring -}}
{{- /* Each rule has a value, whether it is set, whether it has an effect, and the condition for that effect. */ -}}
{{- range list
  (list "enabled" (eq (toString $v.enabled) "false") false "a parent chart uses it as the condition of its dependency")
  (list "persistence.size" (ne $v.persistence.size "8Gi") $v.persistence.enabled "persistence.enabled is true")
  (list "persistence.storageClass" $v.persistence.storageClass $v.persistence.enabled "persistence.enabled is true")
  (list "tls.source" (ne $tls.source "helm") (or $tls.clients $tls.peers) "tls.clients or tls.peers is true")
  (list "tls.requireClientCertificate" (not $tls.requireClientCertificate) $tls.clients "tls.clients is true")
  (list "tls.certManager.issuerRef" $tls.certManager.issuerRef (eq $tls.source "certManager") "tls.source is certManager")
  (list "tls.certManager.duration" (ne $tls.certManager.duration "8760h") (eq $tls.source "certManager") "tls.source is certManager")
  (list "tls.certManager.keepCommonNames" $tls.certManager.keepCommonNames (include "cairn.hasIssuer" .) "tls.certManager.issuerRef is used")
  (list "tls.existing.serverSecret" $tls.existing.serverSecret (and $isExisting $tls.clients) "tls.source is existing and tls.clients is true")
  (list "tls.existing.clientSecret" $tls.existing.clientSecret (and $isExisting $tls.clients) "tls.source is existing and tls.clients is true")
  (list "tls.existing.peerSecret" $tls.existing.peerSecret (and $isExisting $tls.peers) "tls.source is existing and tls.peers is true")
  (list "tls.existing.peerCommonName" $tls.existing.peerCommonName (and $isExisting $tls.peers) "tls.source is existing and tls.peers is true")
  (list "service.extraDnsNames" $v.service.extraDnsNames (and $tls.clients (not $isExisting)) "the chart or cert-manager issues a server certificate")
  (list "auth.existingSecretKey" (not (regexMatch "^(etcd-)?root-password$" $v.auth.existingSecretKey)) $v.auth.existingSecret "auth.existingSecret is set")
  (list "serviceAccount.annotations" $v.serviceAccount.annotations $v.serviceAccount.create "serviceAccount.create is true")
  (list "monitoring" (or $monitoring.labels (not $monitoring.alerts) (ne $monitoring.interval "15s")) $monitoring.enabled "monitoring.enabled is true")
  (list "networkPolicy" $hasOwnPeers $policy.enabled "networkPolicy.enabled is true")
  (list "exportToEtcd.shellImage" $v.exportToEtcd.shellImage $v.exportToEtcd.enabled "exportToEtcd.enabled is true")
  (list "a user or group in podSecurityContext" $ids (not $v.openshift) "openshift is false")
  (list "podLabels" $own false "it leaves out the labels that the chart sets")
  (list "quota" (contains "--quota-backend-bytes=" $flags) false "extraArgs has no --quota-backend-bytes")
  (list "compactionRetention" (contains "--auto-compaction-retention=" $flags) false "extraArgs has no --auto-compaction-retention")
  (list "archive.url" $v.archive.url (not (contains "--archive=" $flags)) "extraArgs has no --archive")
-}}
{{- if and (index . 1) (not (index . 2)) }}
{{ first . }} has no effect unless {{ last . }}
{{- end -}}
{{- end -}}
{{- end -}}
