title: Certificates
summary: Find and revoke the certificates and issuers of all secrets engines.
intro: |
  The guide to [certificates and tokens](../certificates.md) explains which certificates are stored,
  and how they end. Expired certificates are never listed.
routes:
  - route: GET sys/grove/certificates
    summary: Lists one page of the certificates and issuers that match all given parameters.
    description: Those that expire first are listed first. An unknown parameter or an empty text is
      refused, because it would select more certificates than the client has meant.
    parameters:
      name: A part of the common name or of another name, in any letter case.
      mount: The path of a secrets engine.
      serial_number: The serial number in hexadecimal digits, which colons or hyphens may separate.
      issuer: The `issuer` of a listed certificate.
      role: The name of the role.
      accessor: The accessor of the token that has requested the certificate. The token may have ended.
      owner: The name or ID of that token's entity, or `METHOD:NAME` for one of its aliases.
      expires_within: (type duration) Selects the certificates that expire within this time.
      revoked: Selects only the revoked certificates, or with `false` only the others. By default, both
        are listed.
      tied: Selects only the certificates that end with their token, or with `false` only the others.
      is_issuer: Selects only the issuers, or with `false` only what they have signed, which
        includes intermediates.
      limit: (default 100) The size of the page, at most 1,000. With 0, the matches are only counted.
      after: The `next` of the previous page.
      dependents_of: With `mount`, asks what depends on an authority. It takes the name or ID of an issuer,
        `default`, `*` for all issuers, or the serial number of a CA that the mount has signed.
    data:
      dependents: (certificate_dependents; optional) The answer to `dependents_of`, if that names an authority.
      certificates: (list of listed_certificate) The certificates and issuers.
      count: (integer) The number of matches on all pages.
      next: (string) The value of `after` for the next page, or an empty text on the last one.
      index: (integer) The log index of the state that was searched.
    example: {name: shop.example.com, expires_within: 30d}

  - route: POST sys/grove/certificates/revoke
    summary: Revokes a stored certificate. Revoking it again changes nothing.
    description: For the certificate of a CA, a warning says what depends on it.
    parameters:
      mount: (required) The path of the secrets engine.
      serial_number: (required) The serial number in hexadecimal digits.
    data:
      revocation_time: (time) The time of its first revocation.
    errors:
      400: The certificate is a root of the mount.
      404: The mount has no such certificate, or it has expired.
    example: {mount: pki, serial_number: <serial number>}
objects:
  - name: listed_certificate
    summary: A certificate or an issuer in a list or a notice.
    fields:
      mount: (string) The present path of its secrets engine.
      mount_type: (string) The type of that engine.
      serial_number: (string) The serial number in hexadecimal digits.
      issuer: (string) Names the issuer within the mount. An issuer has its own name here.
      is_issuer: (boolean) Whether this is the certificate of an issuer of this mount.
      is_ca: (boolean) Whether it is an authority, which is an issuer or a CA that the mount has signed.
      role: (string) The role that has issued it, or an empty text.
      common_name: (string) The common name, or the key ID of an SSH certificate.
      names: (list of string) The alternative names, or the principals of an SSH certificate.
      creation_time: (time) The time at which it was stored.
      expire_time: (time) The end of its validity. Times after the year 2262 appear as that year.
      revocation_time: (time or null) The time of its revocation.
      tied: (boolean) Whether it ends with its token.
      lease_id: (string; optional) The ID of its lease.
      accessor: (string) The accessor of the token that has requested it, or an empty text for a batch
        token.
      entity_id: (string; optional) The ID of that token's entity.
      owner: (string; optional) The present name of that entity.
      certificate: (string; optional) In a search by `serial_number`, its bytes in base64.
  - name: certificate_dependents
    summary: The valid stored certificates below an authority, at any depth and in all mounts.
    fields:
      certificates: (integer) Their number.
      summary: (string) A sentence with their number in each mount.
