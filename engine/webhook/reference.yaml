title: Webhook lease engine
intro: |
  A service that keeps something for a token, such as a build machine, registers a URL with that
  token and gets a [lease](leases.md). When the lease or the token ends, Grove calls the URL, and
  repeats the call until the receiver answers with a 2xx status. The [guide to
  leases](../leases.md#webhooks) describes the call and its signature.
routes:
  - route: POST config
    summary: Creates or changes the configuration, which the mount needs before it issues leases.
    description: Without `allowed_urls` and `allowed_hosts`, clients can register every `https` URL
      with a public address.
    may_be_empty: true
    response: The status is 204 unless Grove has generated a secret.
    data:
      secret: (string) The generated secret. No later request returns it.
    example: {allowed_urls: ["https://ci.example.com/hooks"]}

  - route: GET config
    summary: Reads the configuration.
    echo: true

  - route: DELETE config
    summary: Deletes the configuration.
    description: Clients can no longer register URLs. The receivers of existing leases are still
      called.

  - route: POST leases
    summary: Registers a URL that Grove calls when the new lease or the calling token ends.
    parameters:
      url: (required) The URL to call. The configuration must allow it.
      method: (default POST) One of `POST`, `PUT`, `PATCH` and `DELETE`.
      resource: A name of up to 1,024 bytes, which the call repeats. The calls for one name are made
        one at a time, in the order in which their leases ended.
      data: An object that the call repeats.
      ttl: The lifetime of the lease. By default, it is the `default_lease_ttl` of the mount.
      max_ttl: The lifetime that renewals cannot exceed. By default, it is the `max_lease_ttl` of
        the mount.
    issues: lease
    data:
      url: (string) The registered URL.
      method: (string) The method of the call.
      resource: (string) The name of the resource.
    errors:
      400: The mount has no configuration, or that does not allow the URL.
    example: {url: "https://ci.example.com/hooks/42", resource: runner-42, ttl: 1h}
