apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "grove.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "grove.labels" . | nindent 4 }}
data:
  grove.hcl: |
    {{- include "grove.config" . | nindent 4 }}
