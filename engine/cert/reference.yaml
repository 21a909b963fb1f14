title: Certificate login method
intro: |
  A client presents its certificate in the TLS handshake of the login. Grove compares it with the
  trusted *entries* of the mount. An entry contains certificate authorities or individual client
  certificates, and can restrict the names that a certificate must have. Clients must reach Grove's
  own TLS listener, because a proxy that terminates TLS removes the certificate.
routes:
  - route: POST certs/{name}
    summary: Creates or changes an entry of trusted certificates.
    parameters:
      name: (example web) The name of the entry. Grove converts it to lower case.
      lease: The oldest name of `token_ttl`.
    example: {certificate: <CA certificate>, allowed_common_names: [web-*], token_policies: [web], token_ttl: 1h}

  - route: GET certs/{name}
    like: POST certs/{name}
    summary: Reads an entry.
    echo: true
    omit: [lease]

  - route: LIST certs
    summary: Lists the entries.

  - route: DELETE certs/{name}
    like: POST certs/{name}
    summary: Deletes an entry. Its tokens stay valid until they expire.

  - route: POST login
    summary: Exchanges the client certificate of the TLS connection for a token.
    description: The token's metadata names the entry and the certificate. A renewal needs the same
      certificate, unless the mount has `disable_binding`.
    parameters:
      name: The entry to log in with. By default, Grove tries the entries with individual
        certificates first, and then the others by name.
    issues: auth
    errors:
      400: The connection has no client certificate, or the certificate is expired, revoked or
        trusted by no entry.
      503: The entry asks an OCSP responder, and none has answered.
    example: {name: web}

  - route: POST crls/{name}
    summary: Stores a certificate revocation list (CRL), whose certificates can no longer log in.
    description: Grove does not fetch lists, so write each new list again. Lists of version 1 are
      refused.
    parameters:
      name: (example company) The name of the list. Grove converts it to lower case.
      url: It is refused.
    example: {crl: <CRL>}

  - route: GET crls/{name}
    like: POST crls/{name}
    summary: Reads the serial numbers of a revocation list.
    data:
      serials: (map of object) The serial numbers in decimal, as the keys of empty objects.
      cdp: (any) It is always null.

  - route: LIST crls
    summary: Lists the revocation lists.

  - route: DELETE crls/{name}
    like: POST crls/{name}
    summary: Deletes a revocation list. Its certificates can log in again, unless they are on
      another list.

  - route: POST config
    summary: Changes the settings for all entries of the mount.
    parameters:
      disable_binding: Lets a token be renewed without the certificate of its login.
      ocsp_cache_size: It is stored, and has no effect.
    example: {disable_binding: false}

  - route: GET config
    summary: Reads the settings of the mount.
    echo: true
