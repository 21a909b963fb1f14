title: Environment variables
summary: Every environment variable that the commands and the server read.
intro: |
  Each variable that starts with `GROVE_` can also start with `BAO_` or `VAULT_`, so that scripts
  for OpenBao and Vault work unchanged. If several are set, `GROVE_` wins, and then `BAO_`. A flag
  takes precedence over its variable.
sections:
  - title: Client commands
    prefix: GROVE_
    entries:
      ADDR: The address of the server, as `https://HOST:PORT`, `http://HOST:PORT` or `unix://FILE`.
        The default is `https://127.0.0.1:8200`.
      TOKEN: The token to send. It takes precedence over the one that `grove login` has stored.
        An empty value means no token, and hides the variables with a later prefix. Under the names
        `vault` and `bao`, it counts as unset.
      TOKEN_PATH: The file in which `grove login` stores the token. The default is `~/.vault-token`.
        If it is set, no token helper runs.
      MFA: The passcode of a login as `METHOD:PASSCODE`, like `-mfa`. Commas separate several.
      CACERT: A PEM file with the authorities that the server's certificate is verified against. By
        default, those of the system are trusted.
      CACERT_BYTES: The same as a text, if `GROVE_CACERT` is not set.
      CAPATH: A folder of such files, if neither of the two is set.
      CLIENT_CERT: A PEM file with the certificate that the client presents.
      CLIENT_KEY: A PEM file with the key of that certificate.
      CLIENT_CERT_BYTES: The client's certificate as a text.
      CLIENT_KEY_BYTES: The client's key as a text.
      TLS_SERVER_NAME: The name to expect in the server's certificate, if it differs from the host
        of the address.
      SKIP_VERIFY: With `true`, the server's certificate is not verified, which exposes the token to
        attackers.
      AGENT_ADDR: The address of an agent or proxy, which is used instead of `GROVE_ADDR`.
      CONFIG_PATH: The file that names a `token_helper`, in place of `~/.vault` and `~/.bao`. For `grove plugin init`,
        the files and folders that it reads without `-config`, separated by commas.
      AGENT_CONFIG_PATH: The configuration of `grove agent`, if it has no `-config`.
      PROXY_CONFIG_PATH: The configuration of `grove proxy`, if it has no `-config`.
      AGENT_DISABLE_KEEP_ALIVES: With any value, each request of `grove agent` has its own connection.
      AGENT_DISABLE_IDLE_CONNECTIONS: The same.
      PROXY_DISABLE_KEEP_ALIVES: The same for `grove proxy`.
      PROXY_DISABLE_IDLE_CONNECTIONS: The same for `grove proxy`.
      RATE_LIMIT: It has no effect, and the agent warns of it.
      SRV_LOOKUP: The same.
      PROXY_ADDR: The URL of an HTTP proxy for all requests.
      HTTP_PROXY: The same, if `GROVE_PROXY_ADDR` is not set.
      CLIENT_TIMEOUT: The longest time for one request, such as `90s`.
      MAX_RETRIES: The number of times that a request is repeated after a 503 that had no effect.
      DISABLE_REDIRECTS: With `true`, a redirect is not followed.
      FORMAT: The format of the output, which is `table`, `json` or `yaml`.
      CLI_NO_COLOR: With any value, the output has no colors.
      WRAP_TTL: A duration for which each response is [wrapped](wrapping.md).
      NAMESPACE: The [namespace](../namespaces.md) of a command, or of the agent.
      LDAP_PASSWORD: The password for `grove login -method=ldap`.
      AUTH_GITHUB_TOKEN: The access token for `grove login -method=github`.

  - title: The server
    intro: These variables override the [options](configuration.md) in the configuration files of
      `grove server` and `grove validate`.
    prefix: GROVE_
    entries:
      API_ADDR: It overrides `api_addr`.
      CLUSTER_ADDR: It overrides `cluster_addr`.
      CLUSTER_KEY: It overrides `cluster_key`.
      CLUSTER_KEY_FILE: It overrides `cluster_key_file`.
      JOIN_TOKEN: It overrides `join_token`.
      SEAL_TYPE: The type of the seal, if no `seal` block is active. [Other variables](#seals) give
        its options.
      LOG_LEVEL: It overrides `log_level`.
      LOG_FORMAT: It overrides `log_format`.
      RAFT_PATH: It overrides `path` in the block `storage "raft"`.
      RAFT_NODE_ID: It overrides `node_id` in that block.
      AUDIT_DIRECTORIES: Further folders for the files of audit devices, separated by colons. They
        count unless `audit_directory` names another folder than its default.
      IGNORE_UNKNOWN_OPTIONS: With `true`, an unknown option is a warning, as in Vault, and no error.
      OPTIONAL_PROXIES: With `true`, the options `x_forwarded_for_reject_not_present` and
        `x_forwarded_for_reject_not_authorized` default to `false`, as in OpenBao.
      K8S_NAMESPACE: It overrides `namespace` in the block `service_registration`.
      K8S_POD_NAME: It overrides `pod_name` in that block.
      DEV_LISTEN_ADDRESS: The address of the first node of `grove server -dev`.
      DEV_ROOT_TOKEN_ID: The root token of `grove server -dev`.

  - title: Seals
    intro: These variables set options of a [`seal` block](configuration.md#seal-transit), and have
      exactly these names. The options of a disabled block take precedence over all of them. The SDKs
      of the clouds also read their usual variables, such as `AWS_ACCESS_KEY_ID` and
      `GOOGLE_APPLICATION_CREDENTIALS`.
    entries:
      BAO_ADDR: The default of `address` of `transit`.
      VAULT_ADDR: The same, if `BAO_ADDR` is not set.
      BAO_TOKEN: The default of `token` of `transit`.
      VAULT_TOKEN: The same, if `BAO_TOKEN` is not set.
      TRANSIT_WRAPPER_KEY_NAME: It overrides `key_name` of `transit`.
      VAULT_TRANSIT_SEAL_KEY_NAME: The same, if `TRANSIT_WRAPPER_KEY_NAME` is not set.
      TRANSIT_WRAPPER_MOUNT_PATH: It overrides `mount_path` of `transit`.
      VAULT_TRANSIT_SEAL_MOUNT_PATH: The same, if `TRANSIT_WRAPPER_MOUNT_PATH` is not set.
      BAO_NAMESPACE: It overrides `namespace` of `transit`.
      VAULT_NAMESPACE: The same, if `BAO_NAMESPACE` is not set.
      TRANSIT_WRAPPER_DISABLE_RENEWAL: It overrides `disable_renewal` of `transit`.
      VAULT_TRANSIT_SEAL_DISABLE_RENEWAL: The same, if `TRANSIT_WRAPPER_DISABLE_RENEWAL` is not set.
      BAO_CACERT: The default of `tls_ca_cert` of `transit`.
      VAULT_CACERT: The same, if `BAO_CACERT` is not set.
      BAO_CAPATH: The default of `tls_ca_path` of `transit`.
      VAULT_CAPATH: The same, if `BAO_CAPATH` is not set.
      BAO_CLIENT_CERT: The default of `tls_client_cert` of `transit`.
      VAULT_CLIENT_CERT: The same, if `BAO_CLIENT_CERT` is not set.
      BAO_CLIENT_KEY: The default of `tls_client_key` of `transit`.
      VAULT_CLIENT_KEY: The same, if `BAO_CLIENT_KEY` is not set.
      BAO_TLS_SERVER_NAME: The default of `tls_server_name` of `transit`.
      VAULT_TLS_SERVER_NAME: The same, if `BAO_TLS_SERVER_NAME` is not set.
      BAO_SKIP_VERIFY: The default of `tls_skip_verify` of `transit`.
      VAULT_SKIP_VERIFY: The same, if `BAO_SKIP_VERIFY` is not set.
      BAO_STATIC_SEAL_CURRENT_KEY: It overrides `current_key` of `static`.
      BAO_STATIC_SEAL_CURRENT_KEY_ID: It overrides `current_key_id` of `static`.
      BAO_STATIC_SEAL_PREVIOUS_KEY: It overrides `previous_key` of `static`.
      BAO_STATIC_SEAL_PREVIOUS_KEY_ID: It overrides `previous_key_id` of `static`.
      AWSKMS_WRAPPER_KEY_ID: It overrides `kms_key_id` of `awskms`.
      VAULT_AWSKMS_SEAL_KEY_ID: The same, if `AWSKMS_WRAPPER_KEY_ID` is not set.
      AWS_REGION: The default of `region` of `awskms`.
      AWS_DEFAULT_REGION: The same, if `AWS_REGION` is not set.
      AWS_KMS_ENDPOINT: It overrides `endpoint` of `awskms`.
      GOOGLE_CREDENTIALS: It overrides `credentials` of `gcpckms`.
      GOOGLE_PROJECT: It overrides `project` of `gcpckms`.
      GOOGLE_REGION: It overrides `region` of `gcpckms`.
      GCPCKMS_WRAPPER_KEY_RING: It overrides `key_ring` of `gcpckms`.
      VAULT_GCPCKMS_SEAL_KEY_RING: The same, if `GCPCKMS_WRAPPER_KEY_RING` is not set.
      GCPCKMS_WRAPPER_CRYPTO_KEY: It overrides `crypto_key` of `gcpckms`.
      VAULT_GCPCKMS_SEAL_CRYPTO_KEY: The same, if `GCPCKMS_WRAPPER_CRYPTO_KEY` is not set.
      AZURE_TENANT_ID: It overrides `tenant_id` of `azurekeyvault`.
      AZURE_CLIENT_ID: It overrides `client_id` of `azurekeyvault`.
      AZURE_CLIENT_SECRET: It overrides `client_secret` of `azurekeyvault`.
      AZURE_ENVIRONMENT: It overrides `environment` of `azurekeyvault`.
      AZURE_AD_RESOURCE: It overrides `resource` of `azurekeyvault`.
      AZUREKEYVAULT_WRAPPER_VAULT_NAME: It overrides `vault_name` of `azurekeyvault`.
      VAULT_AZUREKEYVAULT_VAULT_NAME: The same, if `AZUREKEYVAULT_WRAPPER_VAULT_NAME` is not set.
      AZUREKEYVAULT_WRAPPER_KEY_NAME: It overrides `key_name` of `azurekeyvault`.
      VAULT_AZUREKEYVAULT_KEY_NAME: The same, if `AZUREKEYVAULT_WRAPPER_KEY_NAME` is not set.

  - title: Variables of the system
    entries:
      HOME: The folder of `.vault-token`, `.vault` and `.bao`.
      SHELL: The shell that runs a token helper whose script names no interpreter. The default is `/bin/sh`.
      LOGNAME: The default user name for `grove login -method=ldap`.
      USER: The same, if `LOGNAME` is not set.
      NO_COLOR: With any value, the output has no colors.
      TERM: With `dumb`, the output has no colors.
      TMPDIR: The folder in which `grove server -dev` keeps its data, unless it has `-dev-data`.
      KUBERNETES_SERVICE_HOST: The host of the Kubernetes API, which every pod is told.
      KUBERNETES_SERVICE_PORT: The port of that API.
      NOTIFY_SOCKET: The socket on which the server tells systemd that it is ready.
      GOGC: The growth of the heap between two garbage collections, in percent. By default, the
        server lets it grow by 96 MiB or by an eighth, whichever is more.

  - title: Variables of AWS
    intro: The commands that take an `s3://` URL read these variables. A server reads those for the
      credentials if a schedule has no `aws_access_key_id`. The [AWS login](../login/aws.md) uses the SDK of AWS,
      which reads all variables of the AWS tools, and also supports profiles that assume a role or use SSO.
    foreign: true
    entries:
      AWS_ACCESS_KEY_ID: The ID of an access key. Without it, Grove uses the shared credentials
        file, and then the role of the pod, the container or the machine.
      AWS_SECRET_ACCESS_KEY: The secret of that key.
      AWS_SESSION_TOKEN: The session token of temporary credentials.
      AWS_PROFILE: The profile in the shared credentials file.
      AWS_SHARED_CREDENTIALS_FILE: That file, instead of `~/.aws/credentials`.
      AWS_CONFIG_FILE: The file in which Grove looks for the profile next, instead of `~/.aws/config`. A
        profile may have keys or a `credential_process`; one that assumes a role or uses SSO is an error.
      AWS_EC2_METADATA_DISABLED: With `true`, Grove does not ask for the role of the machine.
      AWS_REGION: The default of `-s3-region`.
      AWS_ENDPOINT_URL: The default of `-s3-endpoint`.
      AWS_ENDPOINT_URL_S3: The same, with a higher precedence.
      AWS_CA_BUNDLE: The default of `-s3-ca-cert`.

  - title: Tracing
    intro: A server reads these variables at its start, for [tracing](../slow-requests.md#tracing). Each one that
      starts with `OTEL_EXPORTER_OTLP_` also has a form with `TRACES_` after that prefix, which takes precedence.
    foreign: true
    entries:
      OTEL_EXPORTER_OTLP_ENDPOINT: The URL of a collector, such as `http://127.0.0.1:4318`. Tracing is off without
        an endpoint. With HTTP, Grove appends `/v1/traces`. With gRPC, it may also be `HOST:PORT`, which uses TLS.
      OTEL_EXPORTER_OTLP_INSECURE: With `true`, an endpoint of the form `HOST:PORT` uses no TLS.
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: The same as a complete URL.
      OTEL_EXPORTER_OTLP_PROTOCOL: It is `http/protobuf`, which is the default, or `grpc`.
      OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: The same for spans only.
      OTEL_EXPORTER_OTLP_HEADERS: Headers for the collector, as `NAME=VALUE` with commas between them. In a value,
        write `%2C` for a comma and `%25` for a percent sign.
      OTEL_EXPORTER_OTLP_COMPRESSION: It is `none`, which is the default, or `gzip`.
      OTEL_EXPORTER_OTLP_TIMEOUT: The milliseconds that the collector may take for a batch of spans. The default is 10000.
      OTEL_EXPORTER_OTLP_CERTIFICATE: A PEM file with the authorities that the collector's certificate is verified
        against.
      OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: A PEM file with the certificate that the node shows to the collector.
      OTEL_EXPORTER_OTLP_CLIENT_KEY: A PEM file with the key of that certificate.
      OTEL_SDK_DISABLED: With `true`, tracing is off despite an endpoint.
      OTEL_TRACES_EXPORTER: It is `otlp`, which is the default, or `none`, which turns tracing off. In a list with
        `otlp`, the other exporters are ignored.
      OTEL_TRACES_SAMPLER: It is `always_on`, which is the default, `always_off` or `traceidratio`. The prefix
        `parentbased_` is accepted and changes nothing, because no client decides whether it is traced.
      OTEL_TRACES_SAMPLER_ARG: The share of the requests that `traceidratio` traces, such as `0.01`.
      OTEL_SERVICE_NAME: The name of the service. The default is `grove`.
      OTEL_RESOURCE_ATTRIBUTES: Further attributes of the node's spans, as `NAME=VALUE` with commas between them.
      OTEL_BSP_SCHEDULE_DELAY: The most milliseconds between two batches of spans. The default is 5000.
      OTEL_BSP_EXPORT_TIMEOUT: The milliseconds after which a batch is dropped, with all its retries. The default is 30000.
      OTEL_BSP_MAX_QUEUE_SIZE: The number of spans that may wait for the collector. The default is 2048.
      OTEL_BSP_MAX_EXPORT_BATCH_SIZE: The most spans in a batch. The default is 512.
      OTEL_ATTRIBUTE_COUNT_LIMIT: The most attributes of a span, or -1 for no limit. The default is 128.
      OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT: The same, with a higher precedence.
      OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT: The most characters of an attribute. The default is -1, which sets no limit.
      OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT: The same, with a higher precedence.

  - title: Variables of the Go runtime and libraries
    foreign: true
    entries:
      GOMEMLIMIT: The memory that the server may use, such as `2GiB`. By default, it is nine tenths
        of the limit of its container or systemd unit. The [memory
        budget](cluster.md#get-sysgrovememory) follows from it.
      GOMAXPROCS: The number of cores that the server uses. Set it to the number that the node can
        rely on if other programs keep the machine busy.
      SOURCE_DATE_EPOCH: The date of the pages that `grove man` writes, in seconds since 1970.
