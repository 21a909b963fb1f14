title: Configuration options
summary: Every option of a node's configuration files, including those that are ignored.
intro: |
  `grove server -config=PATH` reads files in HCL or JSON, and `grove validate PATH` checks them. A
  file needs one `storage` block and at least one `listener "tcp"`. The [guide to the
  configuration](../configuration.md) has a complete example, and some options can be set by
  [environment variables](environment.md#the-server).

  A duration is a number of seconds, or a text such as `"90s"`, `"1h30m"` or `"30d"`. A list is
  written in brackets, or as one text with commas. An address can be a template, such as `"{{
  GetPrivateIP }}:8200"`. An unknown option is an error, and a repeated one a warning. A change needs a restart, unless its
  description says that SIGHUP applies it.
sections:
  - title: Top level
    entries:
      api_addr: The URL at which clients and joining nodes reach this node's API. By default, it
        follows from the first listener.
      cluster_addr: The URL at which other nodes reach this node. By default, it follows from the
        `cluster_address` of the first listener.
      cluster_name: The name of a cluster that this node initializes. By default, it is generated.
      cluster_key: A secret of at least 32 random characters that admits any number of nodes to the
        cluster. It is needed only to join, and can be changed at any time.
      cluster_key_file: A file with the cluster key, instead of `cluster_key`.
      join_token: A token from `grove operator join-token` that admits this one node, instead of a
        cluster key.
      seal_key_file: A file with the seal key for a cluster that this node initializes. Set it to
        restore another cluster's snapshot. By default, a new key is generated. It has no effect
        after the initialization.
      default_lease_ttl: (default 768h) The lifetime of tokens and leases for which neither the
        request, the role nor the mount sets one.
      max_lease_ttl: (default 768h) The lifetime that tokens and leases cannot exceed, unless their
        mount has its own limit.
      ui: Serves the web interface at `/ui/`.
      log_level: (default info) One of `trace`, `debug`, `info`, `warn` and `error`. SIGHUP applies
        a change.
      log_format: (default standard) Either `standard` or `json`. The log goes to the standard
        error.
      plugin_directory: The folder with the binaries of [plugins](../plugins.md). Without it, the node
        runs none. It must not be writable by everyone, or hold the node's data or logs.
      plugin_file_uid: The number of the user who must own the plugin directory and each binary.
      plugin_file_permissions: An octal mode, such as `"0750"`. The plugin directory and the binaries
        may give their group and others no further permission.
      plugin_auto_register: Registers the plugins of the `plugin` blocks. SIGHUP applies a change.
      plugin_auto_download: Downloads the `image` of each `plugin` block whose binary the node lacks, and
        creates a missing `plugin_directory`. SIGHUP applies a change.
      plugin_download_max_size: (default 536870912) The size in bytes of the largest binary that is taken
        from an image. The other files of the image may unpack to this size too, and always to 512 MiB.
      plugin_download_behavior: (default fail) With `continue` or `warn`, `grove plugin init` succeeds
        although a download has failed. A server always starts, and repeats the download.
      plugin: Declares a [plugin](#plugin).
      pid_file: A file into which the server writes its process ID.
      leave_on_terminate: Makes a node that is stopped leave the cluster, if at least three voters
        remain and a majority of them answers.
      max_stale_age: The oldest state that a stale read may use. An isolated node accepts a revoked
        token for such reads for at most this time. 0 turns stale reads off, and is an error if a
        listener has `stale_reads`.
      max_requests: (default 1024) The number of requests that are processed at once. Further ones
        wait, and the addresses of the clients take turns.
      max_requests_waiting: (default 16384) The number of requests that may wait. Beyond it, the
        clients with the most waiting requests get a 503.
      default_max_request_duration: (default 90s) The [deadline of a request](../configuration.md#waiting-for-other-systems)
        that waits for another system, on listeners without `max_request_duration`.
      max_request_wait: (default 2s) The longest time that a request waits before it gets a 503.
      max_body_memory: The bytes for all request bodies and responses above 64 KiB, including their
        decoded form. One client gets at most half. Beyond that, the large response to a write must
        be read within a second. By default, it is a quarter of the node's memory, from 32 to 256
        MiB.
      login_rate: The logins per second from one address at one login method, with a burst of ten
        seconds. Further ones get a 429. Logins with a correct generated secret ID are counted
        separately for each role. A negative value means no limit. Without the option, the rate is 100,
        and only logins that fail or need a password hash count.
      audit_directory: The folder below which audit devices that are enabled through the API may
        write files. `"/"` allows every place except the data directory, and `""` allows none.
      allow_audit_log_raw: Permits audit devices with `log_raw`, which record secrets in clear.
      allow_audit_log_prefixing: Permits audit devices with a `prefix`.
      listener: An address on which the node serves. See [`listener "tcp"`](#listener-tcp) and
        [`listener "ext_authz"`](#listener-ext_authz). It can be repeated.
      service_registration: The pod whose labels show the state of this node. See
        [`service_registration`](#service_registration-kubernetes). Other types have no effect.
      storage: The data directory and the membership. See [`storage "raft"`](#storage-raft). The types
        [`file` and `inmem`](../drop-in.md#storage) take the same options. A block replaces that of an
        earlier file.
      backend: An older name of `storage`.
      audit: An audit device that is enabled before the first request. See [`audit`](#audit).
      user_lockout: The defaults for locking users out. See [`user_lockout`](#user_lockout).
      autopilot: It has no effect, and causes a warning. Use `grove operator raft autopilot
        set-config`.
      seal: A key service that encrypts the keys in the data directory. See the [guide](../seal.md)
        and the blocks from [`seal "transit"`](#seal-transit) on. The type `shamir` makes the
        [unseal keys the seal](../unseal-keys.md), and has only the option `disabled`, with which a node
        stores its keys in clear. A new cluster [without a block](../seal.md#a-node-without-a-seal-block) has that type.
        One block may be active. A block that Grove cannot use is an error, except on a member whose
        keys are still in clear, which starts with a warning.
      kms: It is treated like `seal`.
      hsm: It is treated like `seal`.
      initialize: Requests that configure a new cluster at its first start. It can be repeated. See
        [Initializing without an operator](../initialize.md).
      log_file: A file that receives the log in addition to the standard error, or a folder for
        `grove.log`. SIGHUP opens it again.
      log_rotate_duration: (default 24h) The time after which the file is renamed and a new one
        begins. It counts from the last start, rotation or SIGHUP.
      log_rotate_bytes: The size at which that happens earlier. By default, there is no limit.
      log_rotate_max_files: The number of renamed files to keep. By default, all stay. With `-1`,
        none does.
    ignored:
      telemetry: Metrics are always served at `sys/metrics`, and are not sent anywhere.
      disable_mlock: Grove never locks its memory. Turn off or encrypt the swap space of the
        machine.
      enable_ui: The option `ui` controls the web interface.

  - title: listener "tcp"
    intro: |
      This block serves the API and the web interface. SIGHUP reads its certificate, its key and its
      `tls_client_ca_file` again. A new node refuses
      [the restrictions that Grove lacks](../configuration.md#restrictions-of-a-listener), such as `chroot_namespace`.
    entries:
      address: The host and port of the API.
      cluster_address: The host and port for the links between nodes, in the first listener. By
        default, it is the port after that of `address`. Gossip uses the port after this one, with
        TCP and UDP.
      tls_cert_file: A PEM file with the certificate, followed by its intermediate authorities. It
        is required unless TLS is disabled.
      tls_key_file: A PEM file with the key of the certificate.
      tls_disable: Serves plain HTTP, so tokens cross the network in clear. The links between nodes
        always use TLS.
      tls_min_version: (default tls12) The oldest accepted version, which is `tls12` or `tls13`.
      tls_max_version: (default tls13) The newest accepted version.
      tls_cipher_suites: The cipher suites for TLS 1.2, by their IANA names. By default, those of Go
        apply.
      tls_require_and_verify_client_cert: Refuses clients without a certificate from
        `tls_client_ca_file`.
      tls_key_exchange_preferences: The allowed key exchanges, out of `X25519MLKEM768`, `SecP256r1MLKEM768`,
        `SecP384r1MLKEM1024`, `X25519`, `CurveP256`, `CurveP384` and `CurveP521`. By default, they are those of Go.
      tls_client_ca_file: A PEM file with the authorities of such client certificates.
      tls_disable_client_certs: Keeps the listener from asking for a client certificate, so that
        browsers do not prompt their users. The certificate login method then cannot be used.
      tls_auto_reload: Reads the certificate, its key and `tls_client_ca_file` again when they
        change, without SIGHUP.
      tls_auto_reload_interval: (default 30s) The interval at which it looks for such a change.
      http_read_header_timeout: (default 10s) The time within which a client must send the headers
        of a request.
      http_read_timeout: (default 60s) The time within which it must send the whole request.
      http_write_timeout: (default 60s) The time within which it must read the response.
      http_idle_timeout: (default 5m) The time after which an idle connection is closed.
      max_connections: The number of open connections. A further one replaces one that waits for its client, or else one
        that waits for another system. It is refused if all are busy. By default,
        it is one for each 256 KiB of the node's memory, from 1,024 to 16,384.
      max_connections_per_client: The number of connections from one IPv4 address or one IPv6 /64
        network. Trusted proxies are exempt. By default, it is half of the default of
        `max_connections`.
      x_forwarded_for_authorized_addrs: The addresses or networks of the proxies whose
        `X-Forwarded-For` header names the client. Without it, the header is ignored.
      x_forwarded_for_client_cert_header: The header in which those proxies pass the [client's
        certificate](../bound-tokens.md#behind-a-load-balancer). Their own certificates then never count.
      x_forwarded_for_client_cert_login: Lets the certificate in that header
        [log in](../login/cert.md#behind-a-proxy). The proxies can then log in as any client.
      x_forwarded_for_hop_skips: (default 0) The number of trusted proxies that the header lists
        after the client.
      x_forwarded_for_reject_not_present: Refuses requests without the header, if proxies are
        configured. `sys/health`, the questions of joining nodes and the checks of gateways never need it.
      x_forwarded_for_reject_not_authorized: Refuses requests with the header from other addresses.
        With `false`, the header names no client, and such a request has no client certificate.
      proxy_protocol_behavior: Takes the client's address from a [PROXY
        header](../configuration.md#the-proxy-protocol). `allow_authorized` ignores the header of
        other peers than the authorized ones, `deny_unauthorized` closes their connections, and
        `use_always` believes every peer.
      proxy_protocol_authorized_addrs: The addresses or networks of the load balancers. They are
        exempt from `max_connections_per_client`.
      stale_reads: Makes this a [local listener](../concepts.md#local-listeners). It answers reads of tokens
        and secrets, decryptions, introspections and uncharged checks from this node's state, which is at
        most `max_stale_age` old. A revoked token can work there for that long.
      max_request_duration: (default `default_max_request_duration`) The deadline of a request that waits for
        another system.
      max_request_size: (default 33554432) The size limit of a request body, in bytes. A larger or a
        negative value selects the default. Snapshots have no limit.
      disable_unauthed_rekey_endpoints: Refuses `sys/rekey` and `sys/rekey-recovery-key`, which need no
        token. `sys/rotate/root` has the same steps for a caller with one.
      disable_unauthed_generate_root_endpoints: Refuses unseal keys at `sys/generate-root`, which needs
        no token. The key from the node's disk still works there.
      disable_replication_status_endpoints: Refuses `sys/replication/status`.
      require_request_header: Refuses requests that lack `X-Vault-Request` with the value `true`, which Vault's clients
        send, and browsers and gateways do not. The reads of `sys/health`, `sys/seal-status`, `sys/init` and
        `sys/grove/cluster` never need it.
      redact_version: Hides the version in `sys/health`, `sys/seal-status`, `sys/unseal`, `sys/grove/cluster` and
        the OpenAPI document, also from callers with a token.
      redact_cluster_name: Hides the name of the cluster in those routes.
      redact_addresses: Hides the addresses of nodes in those routes and in `sys/leader`. If all listeners of the node have
        this option, `sys/grove/cluster` keeps the cluster addresses, which joining nodes need. Otherwise `retry_join` must
        name a listener without it.
      custom_response_headers: Further headers of responses, in blocks named `default`, after a class such as `4xx`, or
        after a status. Each header has a list of values. It replaces Grove's own, unless its name starts with `Content-`.
        A `Content-Security-Policy` applies in addition to that of a page.
      telemetry: The access to the metrics. See [`telemetry`](#telemetry).
    ignored:
      cors_enabled: Grove sends no CORS headers, so pages of other origins cannot read its
        responses.

  - title: listener "ext_authz"
    intro: |
      This block answers the authorization checks of Envoy over gRPC. It also answers gRPC health
      checks (`grpc.health.v1.Health/Check`) with the state that `sys/health` reports.
    entries:
      address: The host and port of the service.
      gateway: The [gateway](gateways.md#post-sysgrovegatewaysname) for the checks that name none in
        their context extension `gateway`.

  - title: storage "raft"
    intro: |
      This block names the data directory, which belongs to one node and must never be copied.
    entries:
      path: The data directory. It is required.
      node_id: The name of this node in its cluster. By default, it is random and is kept in the
        data directory.
      retry_join: A member through which this node joins the cluster. See
        [`retry_join`](#retry_join). It can be repeated.
      non_voter: Makes the node join as a permanent non-voter, which serves reads and writes but
        does not count for the majority.
      retry_join_as_non_voter: Another name of `non_voter`.
      autopilot_redundancy_zone: The [redundancy zone](../cluster.md#redundancy-zones) of this node.
        The autopilot spreads the voters over the zones, and keeps further nodes as spares.
        Grove removes invisible characters and surrounding white space from the name, and ignores a name of more than
        128 bytes. It warns of both.
      performance_multiplier: (default 1) A factor of up to 100 for all timeouts of Raft. Raise it
        for a slow network or busy machines, at the price of slower failovers.
      snapshot_threshold: (default 65536) The number of log entries after which the node writes its
        state to disk and shortens its log.
      snapshot_interval: (default 30s) The interval at which it checks that threshold.
      trailing_logs: (default 65536) The number of entries that it keeps afterwards, for nodes that
        are behind.
      max_clock_skew: (default 10s) The largest difference between clocks that count as agreeing.
        Beyond it, `sys/health` names a clock as wrong.
      state_check_interval: (default 1m) The interval at which the leader compares the states of all
        nodes.
      redirect_addr: An older place for the top-level `api_addr`, which takes precedence.
      advertise_addr: Another name of `redirect_addr`.
      cluster_addr: An older place for the top-level `cluster_addr`, which takes precedence.
      autopilot: It has no effect, and causes a warning. Use `grove operator raft autopilot
        set-config`.

  - title: retry_join
    intro: |
      A node that is not a member yet tries these blocks until a cluster admits it, for which it
      needs the cluster key, a join token, the same seal or unseal keys. All nodes can have the same list.
    entries:
      leader_api_addr: The URL of the API of any member. A block needs either this or `auto_join`.
      leader_ca_cert_file: A PEM file with the authority of that member's listener. By default,
        those of the system are trusted. SIGHUP applies a change of this and the other TLS options.
      leader_ca_cert: The same as a text.
      leader_client_cert_file: A PEM file with a client certificate, if the listener demands one.
      leader_client_cert: The same as a text.
      leader_client_key_file: A PEM file with the key of the client certificate.
      leader_client_key: The same as a text.
      leader_tls_servername: The name in the listener's certificate, if it differs from the host of
        the URL.
      auto_join: A description of the hosts to try, by Kubernetes labels, AWS tags or DNS. See
        [Finding the members](../discovery.md).
      auto_join_scheme: (default https) The scheme of the API at these hosts, `https` or `http`.
      auto_join_port: (default 8200) The port of the API at these hosts.

  - title: service_registration "kubernetes"
    intro: |
      With this block, a node [labels its own pod](../discovery.md#labels-of-pods). A failure is
      logged and never stops the node.
    entries:
      namespace: The namespace of the pod. The variable `GROVE_K8S_NAMESPACE` overrides it.
      pod_name: The name of the pod. The variable `GROVE_K8S_POD_NAME` overrides it.

  - title: telemetry
    intro: |
      This block stands inside `listener "tcp"`.
    entries:
      unauthenticated_metrics_access: Serves `sys/metrics` on this listener without a token and
        without audit records. The metrics name policies and login methods.
      disallow_metrics: Refuses `sys/metrics` on this listener with a 403.
      metrics_only: Serves only `sys/metrics` on this listener, and answers all else with a 404.
      metrics_path: With `metrics_only`, the path of the metrics in place of `/v1/sys/metrics`.

  - title: audit
    intro: |
      `audit "TYPE" "PATH" { … }` enables an audit device before the first request, regardless of
      `audit_directory` and the `allow_audit_*` options. To remove the device, delete the block on
      all nodes, restart them, and run `grove audit disable PATH`.
    entries:
      type: One of `file`, `socket` and `syslog`, instead of the first label.
      path: The name of the device, instead of the second label.
      description: A note for other operators.
      options: The [options of the device](audit.md#post-sysauditpath), such as `file_path`.
      local: It is stored, and has no effect.

  - title: plugin
    intro: |
      `plugin "TYPE" "NAME" { … }` [declares a plugin](../plugins.md#install-from-an-image)
      of the type `auth`, `database` or `secret`. Each node downloads its image if `plugin_auto_download`
      is set, and the leader registers it if `plugin_auto_register` is set. SIGHUP reads the blocks
      again. A faulty block is a warning, and never stops a node.
    entries:
      command: The name of the binary in `plugin_directory`. A block needs either this or `image`.
      sha256sum: The SHA-256 of the binary, in hexadecimal. It is required.
      version: A semantic version, such as `v1.2.3`. Blocks of one plugin can differ in it.
        It is the tag of an `image` without one, and defaults to the tag of any other.
      args: The arguments of the program.
      env: Its variables, each of the form `KEY=value`.
      image: The OCI image with the binary, such as `ghcr.io/openbao/openbao-plugin-secrets-aws`. It may end
        in `:TAG`, `@sha256:DIGEST` or both.
      binary_name: The path of the binary in the image. The default is the first word of the image's
        `ENTRYPOINT`, or else of its `CMD`.

  - title: user_lockout
    intro: |
      `user_lockout "all" { … }` sets the lockout for all login methods that count failures, and
      turns it on for login plugins. A block for `"userpass"`, `"approle"` or `"ldap"` overrides it.
      Grove copies the values into a mount that has none when the mount is enabled, tuned or used.
      **Editing or removing the block does not change the copies**; use `grove auth tune` for that.
    entries:
      lockout_threshold: (default 5) The number of failed logins that lock a user out.
      lockout_duration: (default 15m) The duration of a lockout.
      lockout_counter_reset: (default 15m) The time after which failed logins are forgotten.
      disable_lockout: Turns the lockout off.

  - title: seal "transit"
    intro: |
      A key in the transit engine of OpenBao or Vault. In every `seal` block, a value can be
      `env://NAME` or `file://PATH`, and [variables](environment.md#seals) can set most options.
    entries:
      address: The URL of the server. It is required.
      token: A token that may encrypt and decrypt with the key.
      key_name: The name of the key. It is required.
      mount_path: The path of the transit engine. It is required.
      namespace: The namespace of the engine.
      disable_renewal: With `true`, the node does not renew the token.
      key_id_prefix: A prefix of the key version that is recorded beside a wrapped key.
      tls_ca_cert: A PEM file with the authorities of the server's certificate.
      tls_ca_path: A folder of such files.
      tls_client_cert: A PEM file with the certificate that the node presents.
      tls_client_key: A PEM file with the key of that certificate.
      tls_server_name: The name in the server's certificate, if it differs from the host of the
        address.
      tls_skip_verify: With `true`, the server's certificate is not verified, which exposes the keys
        to attackers.
      disabled: Marks the seal that the node is leaving. It still opens the keys, and encrypts
        nothing new.

  - title: seal "static"
    intro: |
      A key that the platform supplies. It has 32 bytes, raw or in hex or base64.
    entries:
      current_key: The key. It is required.
      current_key_id: A permanent name of that key. It is required.
      previous_key: The key before a rotation, which only decrypts.
      previous_key_id: The name of that key.
      disabled: Marks the seal that the node is leaving. It still opens the keys, and encrypts
        nothing new.

  - title: seal "awskms"
    intro: |
      A key in AWS KMS. Without credentials in the block, those of the environment, the shared
      files, or the role of the machine or pod apply. The cloud seals need a build with the tag
      `cloud`, as in the packages and the image.
    entries:
      kms_key_id: The ID, ARN or alias of the key. It is required.
      region: The region of the key. By default, it is that of the environment or the machine.
      endpoint: The URL of the service, such as a VPC endpoint.
      access_key: The ID of an access key.
      secret_key: Its secret.
      session_token: The token of temporary credentials.
      shared_creds_filename: A file of shared credentials.
      shared_creds_profile: The profile in that file.
      role_arn: A role to assume, with a web identity or with the other credentials.
      role_session_name: The name of that session.
      web_identity_token_file: A file with the token of a web identity.
      disabled: Marks the seal that the node is leaving. It still opens the keys, and encrypts
        nothing new.

  - title: seal "gcpckms"
    intro: |
      A key in Google Cloud KMS.
    entries:
      credentials: A JSON file with credentials. By default, the application default credentials
        apply.
      project: The project. It is required.
      region: The location of the key ring. It is required.
      key_ring: The key ring. It is required.
      crypto_key: The key. It is required.
      user_agent: The name with which the client identifies itself.
      disabled: Marks the seal that the node is leaving. It still opens the keys, and encrypts
        nothing new.

  - title: seal "azurekeyvault"
    intro: |
      A key in Azure Key Vault. Without a client secret, the managed or workload identity applies.
    entries:
      tenant_id: The tenant.
      client_id: The application, or a managed identity that a user has assigned.
      client_secret: The secret of the application.
      environment: (default AZUREPUBLICCLOUD) The cloud of the vault.
      resource: The DNS suffix of the vault, such as `managedhsm.azure.net`. By default, it follows
        from the cloud.
      vault_name: The vault. It is required.
      key_name: The key. It is required.
      disabled: Marks the seal that the node is leaving. It still opens the keys, and encrypts
        nothing new.
