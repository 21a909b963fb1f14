{{/* The name leaves room for the suffixes of services and for the revision label of pods. */}}
{{- define "grove.name" -}}
{{- ternary .Release.Name (printf "%s-grove" .Release.Name) (contains "grove" .Release.Name) | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "grove.selector" -}}
app.kubernetes.io/name: grove
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "grove.labels" -}}
{{ include "grove.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The domain below which each pod has its name. */}}
{{- define "grove.domain" -}}
{{ include "grove.name" . }}-internal.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "grove.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end -}}

{{- define "grove.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "grove.name" .)) }}
{{- end -}}

{{- define "grove.keySecret" -}}
{{ .Values.clusterKey.existingSecret | default (printf "%s-cluster-key" (include "grove.name" .)) }}
{{- end -}}

{{- define "grove.sealSecret" -}}
{{ include "grove.name" . }}-seal-config
{{- end -}}

{{/*
The source of the seal: "values", "secret" if that exists, "generated" if this installation creates it, or "".
A key is generated only with proof that there is neither a key nor data. A rendering without access to
Kubernetes has no such proof: its lookup is empty, whereas a real one returns a list, if only of no items.
*/}}
{{- define "grove.sealSource" -}}
{{- $inValues := regexMatch `(?m)^\s*"?seal"?[\s{]` .Values.extraConfig -}}
{{- range .Values.extraEnv -}}
  {{- $inValues = or $inValues (regexMatch "^(GROVE|BAO|VAULT)_SEAL_TYPE$" (toString .name)) -}}
{{- end -}}
{{- if lookup "v1" "Secret" .Release.Namespace (include "grove.sealSecret" .) -}}
  secret
{{- else if $inValues -}}
  values
{{- else if .Release.IsInstall -}}
  {{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" -}}
  {{- $ownClaim := printf "^data-%s-[0-9]+$" (include "grove.name" . | regexQuoteMeta) -}}
  {{- $hasData := false -}}
  {{- range $claims.items -}}
    {{- $hasData = or $hasData (regexMatch $ownClaim .metadata.name) -}}
  {{- end -}}
  {{- if and $claims (not $hasData) -}}
    generated
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The first three nodes admit the others, so adding nodes changes no file and restarts no pod. */}}
{{- define "grove.config" -}}
log_level        = {{ .Values.logLevel | quote }}
cluster_key_file = "/etc/grove-key/key"
audit_directory  = ""

listener "tcp" {
  address         = "[::]:8200"
  cluster_address = "[::]:8201"
{{- if .Values.tls.enabled }}
  tls_cert_file   = "/etc/grove-tls/tls.crt"
  tls_key_file    = "/etc/grove-tls/tls.key"
  tls_auto_reload = true
{{- else }}
  tls_disable     = true
{{- end }}
{{- if .Values.monitoring.unauthenticated }}
  telemetry {
    unauthenticated_metrics_access = true
  }
{{- end }}
}

storage "raft" {
  path = "/data/raft"
{{- range until (min 3 .Values.replicas | int) }}
  retry_join {
    leader_api_addr     = "{{ include "grove.scheme" $ }}://{{ include "grove.name" $ }}-{{ . }}.{{ include "grove.domain" $ }}:8200"
{{- if $.Values.tls.enabled }}
    leader_ca_cert_file = "/etc/grove-tls/ca.crt"
{{- end }}
  }
{{- end }}
}
{{- if .Values.serviceRegistration }}

service_registration "kubernetes" {}
{{- end }}
{{- with .Values.extraConfig }}

{{ . }}
{{- end }}
{{- end -}}

{{/* Before 1.37, a rolling update of pods that start in parallel deletes one while another is down. */}}
{{- define "grove.updateStrategy" -}}
{{- $safe := or (lt (int .Values.replicas) 3) (semverCompare ">= 1.37.0-0" .Capabilities.KubeVersion.Version) -}}
{{- .Values.updateStrategy | default (ternary "RollingUpdate" "OnDelete" $safe) -}}
{{- end }}
