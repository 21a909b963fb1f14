title: Audit devices
summary: Record every request and response in a file, a socket or syslog.
intro: |
  An *audit device* receives one line of JSON for every request and one for every response. Tokens
  and other values are replaced by keyed hashes (HMACs), so that the log reveals no secret. Every
  node opens every device and records its own requests. While devices are enabled, a request fails
  with a 500 unless at least one of them accepts its record.
parameters:
  path: (example main) The name of the device.
  header: (example x-request-id) The name of the header, in any letter case.
routes:
  - route: POST sys/audit/{path}
    schema: audit
    summary: Enables an audit device on all nodes.
    description: The node that receives the request writes a test record first. To change a device,
      enable a new one and disable the old one.
    parameters:
      type: The kind of destination.
      options: The options of the device, all as texts. Unknown ones are refused. For Vault's
        scripts, `path` is accepted for `file_path`, and `format`, `filter`, `exclude` and
        `fallback` are accepted with their default values.
      file.options.mode: The permissions of the file, in octal. With `0000`, an existing file keeps
        its own.
      local: It is stored, and has no effect.
    errors:
      400: The name is in use, the test record could not be written, or the configuration of the
        node forbids the file or an option.
    example: {type: file, options: {file_path: /var/log/grove/audit.log}}

  - route: GET sys/audit
    summary: Lists the audit devices.
    data:
      "*": (audit_device) The devices, by their name with a final slash.

  - route: DELETE sys/audit/{path}
    summary: Disables an audit device.
    description: Its hash key is deleted, so the hashes in its log can no longer be compared with
      known values.
    errors:
      400: An `audit` block of the configuration declares the device. Remove the block and restart
        the nodes first.

  - route: POST sys/audit-hash/{path}
    summary: Computes the hash that a device records for a value, so that you can search its log for
      it.
    parameters:
      input: (required) The value, such as a token or an accessor.
    data:
      hash: (string) The hash, as it appears in the log.
    example: {input: <accessor>}

  - route: POST sys/config/auditing/request-headers/{header}
    summary: Makes audit devices record a header of each request.
    parameters:
      hmac: Records a hash instead of the value. Headers with credentials are always hashed.
    example: {hmac: false}

  - route: GET sys/config/auditing/request-headers/{header}
    summary: Reads how a header is recorded.
    data:
      "*": (map of boolean) The setting `hmac`, under the name of the header.
    errors:
      400: The header is not recorded.

  - route: GET sys/config/auditing/request-headers
    summary: Lists the headers that audit devices record.
    data:
      headers: (map of map of boolean) The setting `hmac`, by the name of the header.

  - route: DELETE sys/config/auditing/request-headers/{header}
    summary: Stops recording a header.
objects:
  - name: audit_device
    summary: An enabled audit device.
    fields:
      path: (string) The name of the device, with a final slash.
      type: (string) One of `file`, `socket` and `syslog`.
      description: (string) The note on the device.
      options: (map of string) The options that it was enabled with.
      local: (boolean) It has no effect.
