title: Logs and debugging
summary: Follow a node's log, list its running requests, and gather a bundle from all nodes.
intro: |
  These routes concern the node that receives the request, and work [without a quorum](../debugging.md#without-a-quorum).
  The [guide](../debugging.md) shows the commands `grove monitor` and `grove debug`, which use them.
parameters:
  level: (required) One of `trace`, `debug`, `info`, `warn` and `error`.
  name: (example raft) One of `autopilot`, `core`, `plugin`, `raft`, `snapshot` and `wal`.
  log_format: (default standard) With `json`, each line is an object.
routes:
  - route: GET sys/monitor
    summary: Streams the log of this node.
    description: The stream ends when the node stops or the token loses its permission. A client that
      reads too slowly loses lines, and a warning in the stream counts them. Lines are cut at 16 KiB.
    parameters:
      log_level: (default info) The lowest level in the stream. It does not depend on the node's own.
      seconds: Ends the stream after this time.
    content: [text/plain]
    response: The body has one line for each message.
    errors:
      503: Sixteen clients follow the log already.
    example: {log_level: debug, seconds: 1}

  - route: GET sys/loggers
    summary: Returns the level of each logger.
    data:
      "*": (string) The level, under the name of the logger.

  - route: POST sys/loggers
    summary: Sets the level of all loggers, until the node reloads its configuration or restarts.
    example: {level: debug}

  - route: DELETE sys/loggers
    summary: Returns all loggers to the configured level.

  - route: GET sys/loggers/{name}
    summary: Returns the level of one logger.
    data:
      "*": (string) The level, under the name of the logger.

  - route: POST sys/loggers/{name}
    summary: Sets the level of one logger, until the node reloads its configuration or restarts.
    example: {level: debug}

  - route: DELETE sys/loggers/{name}
    summary: Returns one logger to the configured level.

  - route: GET sys/in-flight-req
    summary: Lists the requests that this node has not answered yet, at most the 1,000 oldest.
    plain:
      "*": (running_request) A request, under a number that only this list uses.

  - route: GET sys/config/state/sanitized
    summary: Returns the configuration with which this node has started, without its secrets.
    description: Only [listed options](../debugging.md#what-a-bundle-reveals) appear. Durations are
      seconds. An omitted option has the default that the node uses, or 0, `null` or an empty text if it has none.
    data:
      listeners: (list of object) The listeners, each with its `type` and `config`.
      storage: (object) The `type` of the storage, and its options.
      seals: (list of object) The seals, each with its `type` and `disabled`.
      audit: (list of object) The declared audit devices, each with its `type` and `path`.
      "*": (any) An option of the top level.

  - route: GET sys/host-info
    summary: Describes the host of this node. The fields differ from Vault's.
    data:
      hostname: (string) The name of the host.
      os: (string) Its operating system.
      architecture: (string) The architecture of its processors.
      go_version: (string) The release of Go that has built the program.
      processors: (integer) The number of processors.
      usable_processors: (integer) The number of processors that the node uses at once.
      memory_limit_bytes: (integer) The memory limit of the Go runtime.

  - route: GET sys/replication/status
    summary: Tells Vault's tools that the replication of Vault Enterprise is not in use.
    data:
      mode: (string) Always `disabled`.

  - route: GET sys/grove/debug
    summary: Lets all nodes observe themselves for a while, and returns their files in one archive.
    description: The status is 200 even if nodes are missing. The first file, `index.json`, lists the
      `files` and `errors` of each node.
    parameters:
      seconds: (default 30) The duration, at most five minutes.
      interval: (default 10) The time between two samples of the metrics, the status and the requests.
      targets: Any of `config`, `host`, `log`, `metrics`, `pprof`, `requests` and `server-status`. By
        default, all are captured.
      log_level: (default debug) The lowest level of the log during the capture.
    content: [application/gzip]
    response: The body is a [bundle](../debugging.md#a-bundle-of-all-nodes).
    example: {seconds: 1, targets: "log,metrics"}
objects:
  - name: running_request
    summary: A request that a node has not answered yet.
    fields:
      start_time: (time) When it has arrived.
      client_remote_address: (string) The address of its client.
      request_method: (string) Its HTTP method.
      request_path: (string) Its path, with the namespace and without the query. Tokens, accessors
        and lease IDs are masked.
