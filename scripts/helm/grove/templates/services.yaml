# Clients use this service. It has every node that is ready, because every node serves all requests.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "grove.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "grove.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  # This keeps the addresses of clients, for token bindings, limits and the audit trail.
  externalTrafficPolicy: Local
  {{- end }}
  selector: {{- include "grove.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 8200, targetPort: api, appProtocol: {{ include "grove.scheme" . }}}
---
# This service gives each pod its name. Nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "grove.name" . }}-internal
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "grove.labels" . | nindent 4 }}
    app.kubernetes.io/component: internal
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "grove.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 8200, targetPort: api}
    - {name: cluster, port: 8201, targetPort: cluster}
    - {name: gossip, port: 8202, targetPort: gossip}
    - {name: gossip-udp, port: 8202, targetPort: gossip-udp, protocol: UDP}
