title: The HTTP API
summary: What all requests and responses have in common, and how the API describes itself.
intro: |
  ## Requests

  Every path in this reference lies below `/v1/` on the API address of a node, such as
  `https://grove.example.com:8200`. Every node accepts every request. The examples expect that
  address in `$GROVE_ADDR`, and a token in `$GROVE_TOKEN`. A text in angle brackets, such as
  `<accessor>`, stands for a value of your own.

  A client sends its token in the header `X-Vault-Token`, or as `Authorization: Bearer TOKEN`. The
  token's [policies](policies.md) must grant a *capability* on the path. The method decides which:

  | method | capability | parameters | command |
  |---|---|---|---|
  | `GET` | `read` | in the query | `grove read PATH` |
  | `LIST`, or `GET` with `?list=true` | `list` | in the query | `grove list PATH` |
  | `SCAN`, or `GET` with `?scan=true`; only for KV | `list`, for each folder | in the query | `grove kv scan PATH` |
  | `POST` or `PUT` | `update`; some routes need `create` for a new object | in the body | `grove write PATH KEY=VALUE` |
  | `DELETE` | `delete` | in the query | `grove delete PATH` |

  Some routes need the capability `sudo` as well. A token with the policy `root` may do everything.

  A body is a JSON object, or a form with the content type `application/x-www-form-urlencoded`.
  Unless a route says otherwise, an unknown parameter is ignored with a warning, and a write to an
  existing object changes only the parameters that it sends. A parameter that is marked as required
  can then be omitted.

  A write is refused if an unknown parameter has a value and resembles one of the route's restrictions, such
  as `token_bound_cidr` or the flag `use-limit`. A request is refused if its query is not URL-encoded, or has
  more than 10,000 parameters.

  ## Types

  | type | a request sends | example |
  |---|---|---|
  | string | a text | `"web"` |
  | integer | a whole number, or a text with one | `3`, `"3"` |
  | number | a number that may have a fraction, or a text with one | `2.5`, `"2.5"` |
  | boolean | `true` or `false`, or a text with one of them; the default is `false` unless another is stated | `true`, `"true"` |
  | duration | a number of seconds, a text with the units `s`, `m` and `h`, or a whole number of days. A fraction of a second is dropped, but less than a second counts as one | `90`, `"1h30m"`, `"7d"` |
  | list | a list of texts, or one text with commas | `["a", "b"]`, `"a,b"` |
  | array | a list of texts; a single text is one element, even if it has commas | `["a", "b"]` |
  | map | an object with texts as values, or a list of `key=value` | `{"team": "a"}` |
  | object, objects | a JSON object, or a list of them; `[]` also stands for an empty object | `{"team": ["a", "b"]}` |

  In a response, the type *seconds* is a duration in whole seconds, and *time* is a text in the
  format of RFC 3339.

  ## Responses

  Most responses are an [envelope](#envelope), whose `data` contains the result. The examples omit
  `request_id`, `mount_type` and the empty fields of the envelope. Some routes below `sys/` also
  repeat the fields of `data` beside it, for old clients. A write without a result answers 204, or
  200 with an envelope if it has `warnings`.

  ## Errors

  A failed request answers with an [error](#error), such as `{"errors": ["permission denied"]}`.
  Each route lists only the errors that are particular to it. These can occur everywhere:

  | status | meaning |
  |---|---|
  | 400 | A parameter is missing or invalid, and the message names it. Or the path of a write has a doubled slash or a dot segment. |
  | 403 | The token is missing, has ended, is locked, or is used from the wrong address, or its policies do not allow the request. [`sys/grove/explain`](policies.md#post-sysgroveexplain) tells which rule decides. |
  | 404 | The path is not served, or the object does not exist. A list without entries is a 404 too, with an empty `errors`. |
  | 405 | The path does not support the method, or a read or list asks for a feature of Vault that Grove lacks. |
  | 413 | The body is too large. |
  | 429 | A rate limit or a budget [refuses the request](../concepts.md#admission-of-a-request), the client has sent too many logins, or its token has too many idempotency keys. |
  | 500 | The server has failed, and its log has the reason. If the message calls the outcome unknown, the write may have happened. |
  | 503 | The request had no effect, because the cluster has no leader, the node is overloaded, the [memory budget](cluster.md#get-sysgrovememory) is used up, or another system is unreachable. Repeat it after the seconds in `Retry-After`. |

  ## Headers

  | request header | meaning |
  |---|---|
  | `X-Vault-Token`, `Authorization` | The token of the caller. |
  | `X-Vault-Wrap-TTL` | A duration. Grove stores the response for that time and returns a [wrapping token](wrapping.md) instead. |
  | `Idempotency-Key` | Makes it safe to [repeat a write](#idempotency-key). |
  | `X-Vault-Index`, `X-Grove-Index` | A log index. The node waits until it has applied that index before it answers a request that needs a token. A value that Vault has issued is ignored. |
  | `X-Grove-Consistency` | With `linearizable`, the default, a read sees every write that was acknowledged before it. With `stale`, the node may answer from its own state, which is at most `max_stale_age` old. At a [local listener](../concepts.md#local-listeners), some requests do that unless they send `linearizable`. |
  | `X-Grove-Describe` | With `limits`, the creation of a token has `data` with the fields `actors`, `audience`, `binding`, `bound_cidrs`, `budget`, `limits`, `num_uses` and `scope` of its lookup. A wrapped request and one with an `Idempotency-Key` ignore it. With `survivors`, the revocation of a token says [what it leaves alive](../incident.md#what-other-revocations-leave-alive). |
  | `X-Grove-Run` | A random text of one [`grove run`](../run.md#the-tokens-lifetime). If the creation of a token has it, only a renewal with the same text extends that token. |
  | `X-Vault-Namespace` | The path of the [namespace](../namespaces.md) that the request is for. The path of the request continues it. |

  | response header | meaning |
  |---|---|
  | `X-Vault-Index`, `X-Grove-Index` | The log index of the write. |
  | `X-Grove-Age-Ms` | The age of the state that answered a stale read or gave a local answer, in milliseconds. |
  | `X-Grove-Request-Id` | The ID of a destructive request in a cluster with an archive, for an [undo](../undo.md). |
  | `X-Grove-Undo` | After a destructive request, one of `available`, `restore-only` and `no-archive`. A dry run can have only the last one. |
  | `X-Grove-Revoked` | The number of tokens that a revocation selected. Their descendants end too, but are not counted. If a prefix covers very many source paths, only the first ones count. |
  | `X-Grove-Warning` | A warning about a write whose status stays 204 for Vault's clients: a role or user names a policy that does not exist, a deleted policy was in use, or parameters were sent in the query of a write or in the body of a `DELETE`. |
  | `Idempotency-Replayed` | It is `true` if the response is the stored one of an earlier request. |
  | `X-Grove-No-Effect` | It is `true` on the 500 of a request that no audit device has recorded. The request had no effect, and another node may serve it. |
  | `Retry-After` | The seconds to wait after a 503. |
  | `X-Grove-Outcome` | `unknown` replaces `Retry-After` in the only 503 that may have had an effect: a [plugin has not answered](../plugins.md#unanswered-requests). |

  ## Idempotency-Key

  A client that gets no answer cannot know whether its write has happened. If the request had an
  `Idempotency-Key`, the client can send it again, to any node. For 24 hours, the same token, key,
  method, path and body have their effect once and get the same response, byte for byte. Choose a
  new random key for each request: 1 to 255 visible ASCII characters, bare or as a quoted string.

  - A key applies to writes, to reads by tokens with a limited number of uses, and to wrapped reads
    below `auth/token/`, `sys/policies`, `sys/capabilities` and `sys/leases/lookup`. It has no
    effect on other reads, on logins, and on requests that bypass the log: `sys/step-down`,
    snapshots, `rotate-ca` and `remove-peer`.
  - Another request with the same key gets a 422, and consumes no use.
  - Refusals by the replicated state are stored like other responses, and so are all refusals of a
    token with limited uses. A 500 or 503 is never stored. A request that was refused before it
    reached the log is judged again.
  - A token that has spent its last use still gets its stored responses, until its deadline or until
    it, an ancestor or its path is revoked. Revocations by filter and locks apply to such a token too.
  - The keys of a token and their responses have [limits](../limits.md#tokens). Beyond
    them, the request gets a 429 and consumes no use.

  ## Dry runs

  A dry run never writes. The revocations of tokens and leases, the writes of policies and locks, and
  the other routes that list `dry_run` take it in the body or in the query. They then only report their
  effect. Every other request that can write refuses the parameter with a 400, unless it is false.

  Where the body is your own data, as in KV version 1, the cubbyhole and `sys/wrapping/wrap`, only the
  query counts. A dry run costs a limited token a use, like any other request.
parameters:
  table: (example audit) The kind of object, which is `auth` for login methods, `mounts` for secrets
    engines, or `audit` for audit devices.
routes:
  - route: GET sys/grove/help/{path}
    summary: Describes the operations on a path, and lists the paths below it.
    description: |
      `grove path-help PATH` prints this help. Any request with `?help=1` in its query or with the
      method `HELP` gets the help for its path instead of being carried out. The exception is
      `sys/grove/authorize` with the paths below it, because a gateway passes on the queries of its
      clients.

      Every value of `help` counts, including `0`. A request whose `help` has no value **is carried
      out**, and so is one with `?help=1` at a node of a release before 0.3.0. This route and
      `grove path-help` never carry out the operation, so prefer them for paths that change something.
    access: token
    permission: The request consumes no use of the token. A mount is described only if the token has
      some capability below it, or if the mount is listed publicly.
    parameters:
      path: (example auth/token/tidy) The path to describe. It may have real names, or variables
        such as `{role_name}`.
    plain:
      help: (string) The text for a terminal.
      see_also: (list of string) The paths below the path.
      openapi: (object) An OpenAPI document with the operations on the path, or else with those
        below it.
    errors:
      404: No route is at or below the path, or the token has no access to its mount.

  - route: GET sys/grove/help
    like: GET sys/grove/help/{path}
    summary: Lists all routes that need no mount.
    errors: {}

  - route: GET sys/internal/specs/openapi
    summary: Returns an OpenAPI 3.0 document for code generators and API browsers.
    description: |
      The document has the routes that always exist, and those of up to 100 mounts. OpenAPI has no
      method `LIST`, so a list appears as a `GET` with `list=true` on a path that ends with a slash.
      The extensions `x-vault-sudo`, `x-vault-unauthenticated` and `x-vault-createSupported` mark
      the permissions of a path.
    access: optional
    permission: It has the mounts that [`sys/internal/ui/mounts`](mounts.md#get-sysinternaluimounts)
      lists for the caller. Without a token, it has only routes that need none. The request consumes
      no use.
    parameters:
      generic_mount_paths: Describes one mount of each type, with a variable such as
        `{approle_mount_path}` in place of its path. This suits code generators.
    plain:
      openapi: (string) The version of OpenAPI.
      info: (object) The title, and the version of the server.
      servers: (list of object) The prefix `/v1`.
      paths: (object) The operations, by path.
      components: (object) The shared schemas, and the ways to authenticate.

  - route: POST sys/internal/specs/openapi
    like: GET sys/internal/specs/openapi
    summary: Returns the same document as `GET`, and takes the parameter in the body.
    access: optional
    response: The body is the document.
    plain: {}
    example: {generic_mount_paths: true}

  - route: GET sys/grove/schema/{table}
    summary: Describes the fields of a new login method, secrets engine or audit device.
    description: The web interface generates its forms from these descriptions.
    access: token
    permission: The request consumes no use and is not audited.
    data:
      +: schema

  - route: GET sys/grove/schema/{table}/{type}
    summary: Describes the settings of one type of mount, and the objects that it manages.
    access: token
    permission: The request consumes no use and is not audited.
    parameters:
      table: (example auth) The kind of mount, which is `auth` for login methods or `mounts` for
        secrets engines.
      type: (example userpass) The type of the mount.
    data:
      tune: (schema) The settings of the mount.
      paths: (list of object) For each kind of object, the `pattern` of its path below the mount,
        and its `schema`.
objects:
  - name: envelope
    summary: The body of most successful responses.
    fields:
      request_id: (string) The ID of the request, which its audit records have too.
      data: (object or null) The result. Each route describes its fields.
      auth: (auth or null) The token that the request has created or renewed.
      lease_id: (string) The ID of the lease that the request has created or renewed, or an empty
        text.
      lease_duration: (seconds) The time until that lease ends.
      renewable: (boolean) Whether that lease can be renewed.
      wrap_info: (wrap_info or null) The wrapping token, if the request had `X-Vault-Wrap-TTL`.
        `data` and `auth` are then null.
      warnings: (list of string or null) Things that the caller should know, such as a parameter
        without effect.
      mount_type: (string) The type of the mount that answered, or an empty text.
      "*": (any) The fields of `data`, on the routes that repeat them.
  - name: auth
    summary: A token that was just created or renewed.
    fields:
      client_token: (string) The token. Grove stores only a hash, so it cannot show the token again.
        It is empty after a renewal by accessor.
      accessor: (string) A public name of the token, with which it can be looked up, renewed and
        revoked, but not used. A batch token has none.
      policies: (list of string) The `token_policies` and the `identity_policies` together.
      token_policies: (list of string; optional) The token's own policies.
      metadata: (map of string or null) The metadata of the token.
      lease_duration: (seconds) The time until the token expires, or 0 if it never does.
      renewable: (boolean) Whether the token can be renewed.
      token_type: (string) Either `service` or `batch`.
      orphan: (boolean) Whether the token has no parent.
      num_uses: (integer) The number of requests that the token can make, or 0 for no limit.
      entity_id: (string) The [entity](identity.md) that owns the token, or an empty text.
      identity_policies: (list of string; optional) The policies that the token has now through its
        entity and the entity's groups.
      mfa_requirement: (mfa_requirement or null) The passcodes that a login still needs. If it is set,
        there is no token yet, and the other fields are empty.
  - name: wrap_info
    summary: A wrapping token, which stands for a stored response.
    fields:
      token: (string) The wrapping token. It works once.
      accessor: (string) The accessor of the wrapping token.
      ttl: (seconds) The time until the response is deleted.
      creation_time: (time) The time at which the response was wrapped.
      creation_path: (string) The path of the request whose response is wrapped.
      wrapped_accessor: (string; optional) The accessor of the token in the response, if it has one.
  - name: error
    summary: The body of a failed request.
    fields:
      errors: (list of string) The reasons. The list can be empty.
      data: (map of string; optional) The same reason in `error`, on the few routes whose clients
        expect it there.
  - name: schema
    summary: The fields of an object that operators manage.
    fields:
      noun: (string) The name of the kind of object.
      help: (string) Its purpose.
      deletion: (string; optional) The consequences of deleting it.
      replaces: (boolean; optional) Whether a write resets the fields that it omits.
      echoes: (boolean; optional) Whether the response to a write only repeats the object.
      groups: (list of object; optional) The groups of `fields`, each with `name`, `kind`, `help`
        and `default`.
      selector: (string; optional) The field that selects a variant.
      variants: (list of object; optional) The values of the selector, with their further groups.
      actions: (list of object; optional) The requests about an existing object that need no
        parameters.
      compat: (map of string; optional) The kinds of the fields that exist only for Vault's clients.
