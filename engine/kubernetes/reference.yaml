title: Kubernetes login method
intro: |
  A pod sends the token of its service account. Grove asks the Kubernetes API server to review it,
  so a deleted account cannot log in. A *role* lists the service accounts that may log in, and
  describes the tokens that they get.
parameters:
  name: (example web) The name of the role. Grove converts it to lower case.
routes:
  - route: POST config
    summary: Chooses the API server, and replaces the whole configuration.
    description: The account that reviews tokens needs the cluster role `system:auth-delegator`.
    parameters:
      use_annotations_as_alias_metadata: The value `true` has a warning and no effect.
    example: {kubernetes_host: "https://kubernetes.example.com", kubernetes_ca_cert: <CA of the cluster>, token_reviewer_jwt: <token of the reviewer>}

  - route: GET config
    summary: Reads the configuration.
    echo: true
    data:
      token_reviewer_jwt_set: (boolean) Whether a `token_reviewer_jwt` is stored.

  - route: POST role/{name}
    summary: Creates or changes a role.
    example: {bound_service_account_names: [web], bound_service_account_namespaces: [shop], audience: grove, token_policies: [web], token_ttl: 1h}

  - route: GET role/{name}
    summary: Reads a role.
    echo: true
    data:
      audience: (string; optional) The required audience, if the role has one.

  - route: LIST role
    summary: Lists the roles.

  - route: DELETE role/{name}
    summary: Deletes a role. Its tokens stay valid until they expire, but cannot be renewed.

  - route: POST login
    summary: Exchanges the token of a service account for a token.
    description: The token's metadata names the role and the service account.
    parameters:
      role: (required) The name of the role.
      jwt: (required) The token of the service account, as the pod finds it in its projected volume.
    issues: auth
    errors:
      403: The review has failed, or the role does not exist or does not admit the account. The
        response does not tell which.
      503: The API server is unreachable.
    example: {role: web, jwt: <token of the service account>}
