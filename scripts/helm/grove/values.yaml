# The number of nodes. Three tolerate the loss of one, and five the loss of two. Before you lower
# it, remove the last nodes with `grove operator raft remove-peer`.
replicas: 3

image:
  # Push the image of a release to your own registry, and name it here.
  repository: grove
  # By default, the tag is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

clusterDomain: cluster.local

# RollingUpdate or OnDelete. By default, it is RollingUpdate from Kubernetes 1.37 on. Earlier versions
# would delete a pod while another is down, so there you evict the pods after an upgrade.
updateStrategy: ""

tls:
  # Without TLS, tokens cross the network in clear. The links between nodes always have TLS.
  enabled: true
  # A secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. The certificate must cover
  # NAME.NAMESPACE.svc and *.NAME-internal.NAMESPACE.svc.CLUSTER_DOMAIN. By default, the chart
  # creates an authority and a certificate for ten years.
  existingSecret: ""
  # Further names for the certificate that the chart creates. An upgrade keeps the certificate, so
  # a change has an effect only after you delete its secret, which also replaces the authority.
  extraNames: []

clusterKey:
  # A secret whose entry `key` admits nodes to the cluster. By default, the chart creates one.
  existingSecret: ""

# Kubernetes refuses an upgrade that changes these values. To grow a volume, edit its PersistentVolumeClaim.
storage:
  size: 10Gi
  # By default, the volumes have the default storage class.
  className: ""

# The memory budget of the cluster follows from the memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

logLevel: info

# More of the server's configuration, such as `seal`, `audit` and `initialize` blocks. It is stored
# in a ConfigMap, so pass credentials with extraEnv or extraVolumes. A first installation without a
# `seal` block generates a static one in the secret NAME-seal-config.
extraConfig: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

service:
  type: ClusterIP
  annotations: {}

serviceAccount:
  annotations: {}
  # Lets the nodes verify tokens for the Kubernetes login method with their own service account.
  # It needs a ClusterRoleBinding, so set it to false if you may not create one.
  tokenReview: true

# Lets each node label its pod with vault-active, vault-sealed and so on, for existing services that
# select these labels. The chart's own service does not need them, because every node serves.
serviceRegistration: false

# With true, no two nodes run on the same machine. With false, that is only preferred.
spreadStrictly: true
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# With false, the pods name no user or group. Use that on OpenShift, which assigns them.
fixedUser: true

monitoring:
  # The next two need the Prometheus operator.
  serviceMonitor: false
  prometheusRule: false
  # A ConfigMap with the label grafana_dashboard, which Grafana's sidecar loads.
  dashboard: false
  # Labels by which your Prometheus selects the ServiceMonitor and the PrometheusRule.
  labels: {}
  # A secret whose entry `token` may read sys/metrics.
  tokenSecret: ""
  # Serves sys/metrics without a token, instead. The metrics name policies, roles and paths.
  unauthenticated: false
