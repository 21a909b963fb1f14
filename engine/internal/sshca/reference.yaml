title: SSH secrets engine
intro: |
  The engine signs the SSH keys of users and hosts, publishes the list of revoked certificates, and
  issues one-time passwords. The [guide to SSH](../ssh.md) sets up a host for it.
parameters:
  role: (example staff) The name of the role.
  issuer_ref: (example next) The name or ID of the issuer, or `default`.
  after: Lists only the keys that sort after this one.
  limit: The largest number of keys. By default, the list is complete.
  key_type: (default rsa) The type of the generated key, which is `ed25519`, `ec` or `rsa`. The names of
    OpenSSH, such as `ssh-ed25519`, work too.
  key_bits: The size of the generated key. An RSA key has from 2048 to by default 4096 bits, and an
    EC key 384, 521 or by default 256.
  private_key: The private key to import, in PEM and without a passphrase. No request returns it.
  public_key: The public key of `private_key`.
  generate_signing_key: (default true) Generates the key. In a request with keys, the default is false.
  issuer_name: (example next) A name by which roles and paths can refer to the issuer.
  set_default: Makes the issuer the default one. The first issuer always becomes the default.
  cert_type: (default user) `user` or `host`.
  valid_principals: The user names or host names for which the certificate is valid. By default, a
    user certificate has the role's `default_user`.
  ttl: The lifetime of the certificate, at most the role's `max_ttl`. By default, it is the role's `ttl`.
  key_id: The key ID. The role must have `allow_user_key_ids`.
  critical_options: Critical options in addition to those of the role.
  extensions: Extensions, which replace the `permit-` extensions of the role.
  ip: (required) The IP address of the host.
routes:
  - route: POST config/ca
    summary: Generates or imports the first issuer, which becomes the default one.
    description: A write of the default issuer's own key changes nothing. To rotate the key, use
      `issuers/import/{issuer_name}`.
    data:
      +: ssh_issuer
    errors:
      400: The mount has an issuer already.
    example: {key_type: ed25519}

  - route: GET config/ca
    summary: Reads the default issuer.
    data:
      +: ssh_issuer
    errors:
      400: The mount has no default issuer.

  - route: DELETE config/ca
    summary: Deletes all issuers with their private keys.

  - route: POST issuers/import/{issuer_name}
    summary: Generates or imports an issuer with a name.
    description: A key that the mount has already is not added again.
    data:
      +: ssh_issuer
    errors:
      400: The name is in use. Or the mount has other issuers, and the request would bring a deleted key
        back, or make one of its keys the default again.
    example: {key_type: ed25519}

  - route: POST issuers/import
    summary: Generates or imports an issuer.
    description: Once the mount has an issuer, a generated one needs an `issuer_name`.
    data:
      +: ssh_issuer
    example: {key_type: ec, issuer_name: spare}

  - route: LIST issuers
    summary: Lists the issuers.
    data:
      keys: (list of string) The IDs.
      key_info: (map of object) The `issuer_name`, `public_key` and `is_default` of each issuer, by ID.

  - route: POST issuer/{issuer_ref}
    summary: Renames an issuer.
    data:
      +: ssh_issuer
    example: {issuer_name: next}

  - route: GET issuer/{issuer_ref}
    summary: Reads an issuer.
    data:
      +: ssh_issuer
    errors:
      400: There is no such issuer.

  - route: DELETE issuer/{issuer_ref}
    summary: Deletes an issuer with its private key.
    description: Its revoked certificates stay in the revocation list until they expire.

  - route: POST config/issuers
    summary: Chooses the default issuer.
    parameters:
      default: The name or ID of the issuer. It is required without `disable_replacement`.
      disable_replacement: It is true until you write it. With false, each write of `config/ca` replaces the
        default issuer, as in OpenBao, and `issuers/import` accepts every repetition.
    data:
      default: (string) The ID of the default issuer.
      disable_replacement: (boolean; optional) It is present once it has been written.
    example: {default: next}

  - route: GET config/issuers
    summary: Returns the ID of the default issuer.
    data:
      default: (string) The ID.
      disable_replacement: (boolean; optional) It is present once it has been written.

  - route: GET public_key
    summary: Returns the public key of the default issuer.
    content: [text/plain]
    response: The body is one line.

  - route: GET issuer/{issuer_ref}/public_key
    summary: Returns the public key of an issuer.
    content: [text/plain]
    response: The body is one line.

  - route: GET public_keys
    summary: Returns the public keys of all issuers.
    content: [text/plain]
    response: The body is a file for `TrustedUserCAKeys` of sshd.
    errors:
      404: The mount has no issuer.

  - route: POST roles/{role}
    summary: Creates or replaces a role.
    description: Omitted fields get their defaults. A field that has no effect with the role's
      `key_type` is ignored, with a warning in the header `X-Grove-Warning`.
    parameters:
      key_type: (required) `ca` for certificates, or `otp` for one-time passwords.
      allow_empty_principals: (compat) It has no effect, because every certificate needs a principal.
      key: (compat) It has no effect.
      admin_user: (compat) It has no effect.
      install_script: (compat) It has no effect.
      key_option_specs: (compat) It has no effect.
      key_bits: (compat) It has no effect.
    example: {key_type: ca, allow_user_certificates: true, allowed_users: deploy, default_user: deploy,
      default_extensions: {permit-pty: ""}, ttl: 1h, max_ttl: 8h, revoke_with_token: true}

  - route: GET roles/{role}
    summary: Reads a role.
    data:
      key_type: (string) `ca` or `otp`.
      "*": (any) The parameters of the role's type, with lifetimes in seconds.

  - route: LIST roles
    summary: Lists the roles.
    data:
      keys: (list of string) The names.
      key_info: (map of object) The `key_type` of each role, and the `issuer_ref` if it has one, by name.

  - route: DELETE roles/{role}
    summary: Deletes a role.
    description: Its certificates and one-time passwords stay valid.

  - route: POST sign/{role}
    summary: Signs a public key.
    parameters:
      public_key: (required) The Ed25519, ECDSA or RSA key, as in the file that ends in `.pub`, or in
        the format of RFC 4716 or PEM.
    data:
      +: ssh_signature
    errors:
      400: The role does not allow the request. With `revoke_with_token`, it also refuses a batch token
        and the last use of a token.
    example: {public_key: <public key>}

  - route: POST issue/{role}
    summary: Generates a key pair, and signs its public key.
    data:
      +: ssh_signature
      private_key: (string) The private key in PEM. Grove does not store it.
      private_key_type: (string) The `key_type` of the request.
    example: {key_type: ed25519}

  - route: LIST certs
    summary: Lists the serial numbers of the certificates that have not expired.

  - route: GET cert/{serial_number}
    summary: Reads a certificate that has not expired.
    parameters:
      serial_number: (example <serial_number>) The serial number, in hexadecimal.
    data:
      +: ssh_signature
      role: (string) The role that has signed it.
      key_id: (string) The key ID.
      valid_principals: (list of string) The principals.
      expiration: (integer) The end of the certificate, in seconds since 1970.
      revocation_time: (integer) The time of its revocation in seconds since 1970, or 0.

  - route: POST revoke
    summary: Revokes a certificate.
    description: The next response of `krl` on any node contains it.
    parameters:
      serial_number: The serial number, in hexadecimal.
      signed_key: The certificate, instead of `serial_number`. It may also be one that an imported
        issuer has signed on another server, if its serial number is random.
    data:
      revocation_time: (integer) The time of the first revocation, in seconds since 1970.
    errors:
      400: The certificate is unknown or has expired.
    example: {serial_number: <serial_number>}

  - route: GET krl
    summary: Returns the revoked certificates of all issuers as a key revocation list of OpenSSH.
    content: [application/octet-stream]
    response: The body is a file for `RevokedKeys` of sshd, or for `RevokedHostKeys` of ssh.

  - route: POST config/zeroaddress
    summary: Names the roles that issue one-time passwords for any address.
    description: Their `exclude_cidr_list` still applies.
    parameters:
      roles: (required) Roles with the `key_type` `otp`.
    example: {roles: [jump]}

  - route: GET config/zeroaddress
    summary: Returns those roles.
    echo: true

  - route: DELETE config/zeroaddress
    summary: Limits all roles to their `cidr_list` again.

  - route: POST lookup
    summary: Returns the roles that issue one-time passwords for an address.
    data:
      roles: (list of string) The names of the roles.
    example: {ip: 10.0.0.7}

  - route: POST creds/{role}
    summary: Issues a one-time password.
    description: The password ends with its first use or with its lease, which cannot be renewed.
    parameters:
      role: (example jump) The name of the role.
      username: The user on the host. By default, it is the role's `default_user`.
    issues: lease
    data:
      key: (string) The password.
      key_type: (string) It is always `otp`.
      username: (string) The user.
      ip: (string) The address of the host.
      port: (integer) The role's `port`.
    example: {ip: 10.0.0.7}

  - route: POST verify
    summary: Checks a one-time password, and uses it up.
    description: The helper on the host must compare the user and the address of the response with
      its own. The requests of one address are limited like logins.
    parameters:
      otp: (required) The password, or `verify-echo-request` to test the connection.
    data:
      username: (string; optional) The user for whom the password was issued.
      ip: (string; optional) The address for which it was issued.
      role_name: (string; optional) The role that has issued it.
      message: (string; optional) `verify-echo-response`, in the answer to a test.
    errors:
      400: The password is wrong, used, revoked or expired.
    example: {otp: <key>}

objects:
  - name: ssh_issuer
    summary: A key that signs SSH certificates.
    fields:
      issuer_id: (string) The ID, which derives from the public key.
      issuer_name: (string) The name, which may be empty.
      public_key: (string) The public key.

  - name: ssh_signature
    summary: An SSH certificate.
    fields:
      signed_key: (string) The certificate, for the file that ends in `-cert.pub`.
      serial_number: (string) The serial number, in hexadecimal.
      revoke_with_token: (boolean; optional) It is present if the certificate ends with the caller's token.
      issuer_id: (string) The ID of the issuer.
