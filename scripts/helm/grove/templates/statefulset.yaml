{{- $scheme := include "grove.scheme" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "grove.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "grove.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "grove.name" . }}-internal
  # No node is ready without a majority, so all pods must start at once.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ include "grove.updateStrategy" . }}}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "grove.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "grove.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ include "grove.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ include "grove.name" . }}
      automountServiceAccountToken: {{ or .Values.serviceRegistration .Values.serviceAccount.tokenReview }}
      # The variables of a service named "grove" would look like options of the server.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 40
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      topologySpreadConstraints: {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
      affinity:
        podAntiAffinity:
          {{- if .Values.spreadStrictly }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "grove.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "grove.selector" . | nindent 20 }}
          {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if .Values.fixedUser }}
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        {{- end }}
        # Otherwise every mount makes the keys readable for the group, until the node has started.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: grove
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server, -config=/etc/grove]
          env:
            - name: GROVE_K8S_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: GROVE_K8S_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: GROVE_RAFT_NODE_ID, value: "$(GROVE_K8S_POD_NAME)"}
            - {name: GROVE_API_ADDR, value: "{{ $scheme }}://$(GROVE_K8S_POD_NAME).{{ include "grove.domain" . }}:8200"}
            - {name: GROVE_CLUSTER_ADDR, value: "https://$(GROVE_K8S_POD_NAME).{{ include "grove.domain" . }}:8201"}
            # These are for the command line, with kubectl exec.
            - {name: GROVE_ADDR, value: "{{ $scheme }}://127.0.0.1:8200"}
            {{- if .Values.tls.enabled }}
            - {name: GROVE_CACERT, value: /etc/grove-tls/ca.crt}
            - {name: GROVE_TLS_SERVER_NAME, value: "{{ include "grove.name" . }}.{{ .Release.Namespace }}.svc"}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: api, containerPort: 8200}
            - {name: cluster, containerPort: 8201}
            - {name: gossip, containerPort: 8202}
            - {name: gossip-udp, containerPort: 8202, protocol: UDP}
          # A node is alive if it answers. A restart helps no node that waits for its seal, its
          # cluster or a majority, so these states count as alive.
          {{- $alive := "/v1/sys/health?uninitcode=200&sealedcode=200&haunhealthycode=200&removedcode=200&drsecondarycode=200" }}
          startupProbe:
            httpGet: {path: {{ $alive | quote }}, port: api, scheme: {{ upper $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            # Loading many millions of tokens takes minutes.
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: {{ $alive | quote }}, port: api, scheme: {{ upper $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A node is ready if it can serve. If no node can, all stay in the service, so that clients and
          # operators get the cause instead of a refused connection. The disruption budget protects only
          # ready pods, so a voter that the quorum needs is ready too. It counts pods and not votes, so a
          # non-voter is unready while no voter can be spared.
          readinessProbe:
            httpGet: {path: "/v1/sys/health?drsecondarycode=200&outagecode=200&neededcode=200&nonvotercode=474", port: api, scheme: {{ upper $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # The node goes on serving until the proxies have removed it from the service.
            preStop:
              sleep: {seconds: 5}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            # `operator raft snapshot restore` keeps a copy of a snapshot from S3 or a pipe here.
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/grove, readOnly: true}
            - {name: cluster-key, mountPath: /etc/grove-key, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/grove-tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          projected:
            sources:
              - configMap: {name: {{ include "grove.name" . }}}
              - secret:
                  name: {{ include "grove.sealSecret" . }}
                  optional: true
                  items: [{key: seal.hcl, path: seal.hcl, mode: 288}] # 0440
        - name: cluster-key
          secret: {secretName: {{ include "grove.keySecret" . | quote }}, defaultMode: 288} # 0440
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ include "grove.tlsSecret" . | quote }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size | quote }}}
