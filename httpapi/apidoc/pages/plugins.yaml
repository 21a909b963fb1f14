title: Plugins
summary: Register, pin and reload plugins. Most plugins of Vault and OpenBao run unchanged.
intro: |
  A *plugin* is a program that adds a login method, a secrets engine or a type of database. The
  *catalog* holds its *registration*: the name of a file in the `plugin_directory` of the nodes, its
  hash, and how to start it. No route uploads or downloads a binary. The
  [guide](../plugins.md) takes a plugin from its installation to an upgrade.
parameters:
  type: (example secret) The type of the plugin, which is `auth`, `database` or `secret`.
  name: (example example) The name of the plugin, and so the type of its mounts. It has up to 128
    letters, digits and characters of `-_.`.
  scope: Only `global` is allowed. A reload reaches all nodes with or without it.
routes:
  - route: POST sys/plugins/catalog/{type}/{name}
    summary: Registers a plugin, or replaces its registration.
    description: The node that answers must have the file, and starts it once to check its type and
      version. If the file has another hash or does not start, the answer has a warning. A changed
      registration replaces the processes that run it, and an equal one changes nothing.
    parameters:
      command: (required) The name of a file in `plugin_directory`. Arguments may follow after spaces,
        unless `args` is set.
      sha256: (required) The SHA-256 of the file, in hexadecimal. A node checks it before each start.
      sha_256: (compat) Another name of `sha256`.
      version: A semantic version, such as `v1.2.3`. By default, it is the one that the plugin
        reports, if any. Several versions of a plugin can be registered at once.
      args: The arguments of the program. Reads return them, so keep secrets in `env`.
      env: (secret) Variables of the form `KEY=value`. They are stored encrypted. Of the node's variables, a
        plugin inherits only `PATH`, `TZ` and the address of the Kubernetes API.
      oci_image: (compat) It is refused, because Grove runs no containers.
      oci: (compat) It is refused.
      runtime: (compat) It is refused.
      download: (compat) It is refused, because only a `plugin` block of the configuration causes a download.
    errors:
      400: The node lacks the file, the plugin reports another type or version, a `plugin` block
        declares the registration, or it is in use and would not run.
    example: {command: example, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08, version: v1.0.0}

  - route: GET sys/plugins/catalog/{type}/{name}
    summary: Describes a registration or a built-in engine.
    parameters:
      version: The version. Without it, the request means the registration that has none.
    data:
      name: (string) The name of the plugin.
      version: (string) Its version, which may be empty. That of a built-in engine ends in `+builtin.grove`.
      builtin: (boolean) Whether it is a part of the server.
      command: (string) The name of its file.
      args: (list of string) Its arguments.
      env_names: (list of string; optional) The names of its variables.
      sha256: (string) The hash of its file.
      declarative: (boolean) Whether a `plugin` block of the configuration declares it.
      oci: (boolean) It is always false.
      deprecation_status: (string; optional) It is `supported` for a built-in engine.
    errors:
      404: That version is not registered.
    example: {version: v1.0.0}

  - route: POST sys/plugins/catalog/{name}
    like: POST sys/plugins/catalog/{type}/{name}
    summary: Registers a plugin with the type that its binary reports.
    parameters:
      type: The type of the plugin. Without it, the binary must start.
    example: {command: example, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08, version: v1.1.0}

  - route: GET sys/plugins/catalog/{name}
    like: GET sys/plugins/catalog/{type}/{name}
    summary: Describes a registration whose name has only one type.
    parameters:
      type: The type of the plugin, if the name has several.
      version: The version. Without it, the request means the registration that has none.
    example: {version: v1.1.0}

  - route: GET sys/plugins/catalog
    summary: Lists the built-in engines and the registered plugins.
    data:
      auth: (list of string) The names of login methods.
      database: (list of string) The values of a connection's `plugin_name`.
      secret: (list of string) The names of secrets engines.
      detailed: (list of catalog_entry) One entry for each version.

  - route: LIST sys/plugins/catalog/{type}
    summary: Lists the names of one type.

  - route: GET sys/grove/plugins
    summary: Lists the registrations with the mounts and connections that use them.
    description: It also lists the plugins that are in use without a registration.
    data:
      directory: (string) The plugin directory of the node that answers, or an empty text.
      plugins: (list of plugin_state) The plugins.

  - route: POST sys/plugins/pins/{type}/{name}
    summary: Makes all mounts and connections of a plugin run one version.
    description: It takes effect at once, and overrides their `plugin_version`. A pinned version
      cannot be deregistered.
    parameters:
      version: (required) A registered version.
    errors:
      400: The version is not registered, or its file on this node has another hash.
    example: {version: v1.1.0}

  - route: GET sys/plugins/pins/{type}/{name}
    summary: Reads the pinned version of a plugin.
    data:
      +: pin
    errors:
      404: The plugin is not pinned.

  - route: GET sys/plugins/pins
    summary: Lists the pinned versions.
    data:
      pinned_versions: (list of pin) The pins, sorted by type and name.

  - route: DELETE sys/plugins/pins/{type}/{name}
    summary: Removes a pin, so that each mount and connection returns to its own version.

  - route: POST sys/plugins/reload/backend
    summary: Replaces the processes of a plugin, or those of some mounts, on all nodes.
    description: Storage, leases and tokens stay. Built-in engines have no process, and are skipped.
    parameters:
      plugin: The name of a plugin of any type. It excludes `mounts`.
      mounts: The paths of mounts, such as `aws` or `auth/radius`. For a database mount, it
        reloads the plugins of its connections.
    data:
      reload_id: (string) The ID of the request.
    errors:
      400: A mount does not exist, or the file of a plugin in use has another hash on this node.
    example: {plugin: example}

  - route: POST sys/plugins/reload/{type}/{name}
    summary: Replaces the processes of all versions of a plugin on all nodes.
    data:
      reload_id: (string) The ID of the request.
    errors:
      400: The plugin is in use, and its file on this node has another hash.
      404: The plugin is unknown.

  - route: DELETE sys/plugins/catalog/{type}/{name}
    summary: Removes one version of a plugin from the catalog.
    description: A missing registration is no error. If mounts or connections use the version, the
      answer warns that their requests will fail. The file stays.
    parameters:
      version: The version. Without it, the request means the registration that has none.
    errors:
      400: A mount that uses the version has leases, the version is pinned, or a `plugin` block declares it.
    example: {version: v1.0.0}

  - route: DELETE sys/plugins/catalog/{name}
    like: DELETE sys/plugins/catalog/{type}/{name}
    summary: Removes one version of a plugin whose name has only one type.
    parameters:
      type: The type of the plugin, if the name has several.
      version: The version. Without it, the request means the registration that has none.
    example: {version: v1.1.0}
objects:
  - name: catalog_entry
    summary: A version of a plugin, or a built-in engine.
    fields:
      type: (string) The type of the plugin.
      name: (string) Its name.
      version: (string) Its version, which may be empty.
      builtin: (boolean) Whether it is a part of the server.
      sha256: (string; optional) The hash of a registered file.
      deprecation_status: (string; optional) It is `supported` for a built-in engine.
  - name: pin
    summary: The version that all users of a plugin run.
    fields:
      type: (string) The type of the plugin.
      name: (string) Its name.
      version: (string) The pinned version.
  - name: plugin_state
    summary: A registration with its uses.
    fields:
      type: (string) The type of the plugin.
      name: (string) Its name.
      version: (string) Its version, which may be empty.
      registered: (boolean) It is false for a plugin that is in use, and that the catalog lacks.
      command: (string) The name of its file.
      sha256: (string) The hash of its file.
      pinned: (boolean) Whether this version is pinned.
      declarative: (boolean) Whether a `plugin` block declares it.
      problem: (string) Why the node that answers cannot start it, or an empty text.
      uses: (list of plugin_use) The mounts and connections that run it.
  - name: plugin_use
    summary: A mount or a database connection that runs a plugin.
    fields:
      path: (string) The path of the mount, or of the connection's configuration.
      mount: (string) The path of the mount.
      leases: (integer) The leases of the whole mount, including those that await their revocation.
      removed: (boolean) The mount or connection is gone, and needs the plugin only to revoke leases.
