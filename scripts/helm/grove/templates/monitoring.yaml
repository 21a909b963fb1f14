{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.serviceMonitor }}
{{- if not (or $monitoring.tokenSecret $monitoring.unauthenticated) }}
{{- fail "monitoring.serviceMonitor needs monitoring.tokenSecret or monitoring.unauthenticated, because sys/metrics needs a token" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "grove.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "grove.labels" . | nindent 4 }}
    {{- with $monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # The internal service also has the nodes that are not ready.
  selector:
    matchLabels:
      {{- include "grove.selector" . | nindent 6 }}
      app.kubernetes.io/component: internal
  endpoints:
    - port: api
      path: /v1/sys/metrics
      params: {format: [prometheus]}
      scheme: {{ include "grove.scheme" . }}
      interval: 30s
      relabelings:
        - {targetLabel: job, replacement: "{{ .Release.Namespace }}/{{ include "grove.name" . }}"}
      {{- with $monitoring.tokenSecret }}
      authorization:
        credentials: {name: {{ . | quote }}, key: token}
      {{- end }}
      {{- if .Values.tls.enabled }}
      tlsConfig:
        serverName: {{ include "grove.name" . }}.{{ .Release.Namespace }}.svc
        ca:
          secret: {name: {{ include "grove.tlsSecret" . | quote }}, key: ca.crt}
      {{- end }}
{{- end }}
{{- if $monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "grove.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "grove.labels" . | nindent 4 }}
    {{- with $monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "grove.name" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "grove.labels" . | nindent 4 }}
    grafana_dashboard: "1"
data:
  grove.json: {{ .Files.Get "files/dashboard.json" | quote }}
{{- end }}
