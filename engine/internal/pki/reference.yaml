title: PKI engine
intro: |
  A PKI mount is a certificate authority. It stores **issuers**, which are CA certificates with
  their keys, and **roles**, which say what certificates a caller can get. The [guide](../pki.md)
  sets one up and explains [how names are checked](../pki.md#how-names-are-checked).

  `issuer_ref` and `key_ref` are an ID, a name, or `default`. A serial number is hexadecimal, with
  colons, hyphens or no separators. The sizes of certificates and the number of issuers have
  [limits](../limits.md). Fields for PEM also take [other forms of files](../pki.md#files).

  Downloads of issuers and CRLs answer `If-Modified-Since` with 304. Outside `issuer/`, a download in
  DER or PEM answers 204 if there is nothing to return.
parameters:
  exported: (example internal) With `internal`, Grove generates a key that never leaves it. With
    `exported`, this response also has the key. With `existing`, Grove uses the key in `key_ref`.
  issuer_ref: (example default) The issuer.
  key_ref: (example spare) The key. With the type `existing`, it is the default key unless it is set.
  role: (example web) The role.
  serial: (example <serial>) The serial number of the certificate.
  issuer_name: A name for the new issuer.
  key_name: A name for the key.
  key_type: (default rsa) One of `rsa`, `ec` and `ed25519`.
  key_bits: The size of the key. `rsa` has 2048 (the default), 3072, 4096 and 8192, and `ec` has 224,
    256 (the default), 384 and 521.
  common_name: The common name of the subject.
  alt_names: Further DNS names and e-mail addresses.
  ip_sans: IP addresses as alternative names.
  uri_sans: URIs as alternative names.
  other_sans: Other alternative names, each as `OID;UTF8:VALUE`.
  exclude_cn_from_sans: Does not repeat the common name as an alternative name.
  serial_number: The serial number in the subject, which is not that of the certificate.
  user_ids: User IDs (UID) in the subject.
  organization: The organizations (O) in the subject.
  ou: The organizational units (OU) in the subject.
  country: The countries (C) in the subject.
  province: The provinces (ST) in the subject.
  locality: The localities (L) in the subject.
  street_address: The street addresses in the subject.
  postal_code: The postal codes in the subject.
  csr: (required) The certificate signing request in PEM.
  pem_bundle: (required) CA certificates and unencrypted private keys in PEM.
  ttl: The lifetime. The role, or else the mount, supplies the default and the maximum.
  not_after: The end in RFC 3339, in place of `ttl`. The maximum lifetime caps it, except for a CA.
  not_before: The start in RFC 3339.
  not_before_duration: (default 30s) How long before its creation the certificate is valid.
  format: (default pem) One of `pem`, `der` (in base64) and `pem_bundle`, which puts the private key,
    the certificate and its chain into one field.
  private_key_format: (default der) With `pkcs8`, the key is in PKCS 8. Otherwise it has the
    traditional form of its type. `format` chooses between PEM and base64.
  remove_roots_from_chain: Leaves self-signed certificates out of `ca_chain`.
  signature_bits: (default 256) The size of the hash with which an RSA key signs, up to 512.
  use_pss: Makes an RSA key sign with PSS.
  key_usage: Key usages in addition to `CertSign` and `CRLSign`, such as `DigitalSignature`.
  ext_key_usage: Extended key usages, such as `ServerAuth`.
  ext_key_usage_oids: Extended key usages as OIDs.
  max_path_length: (default -1) The number of CAs that may follow this one in a chain. It is at most
    one less than that of the issuer. -1 sets no limit of its own.
  permitted_dns_domains: The CA is valid only for these domains and their subdomains.
  excluded_dns_domains: The CA is not valid for these domains and their subdomains.
  permitted_ip_ranges: The CA is valid only for IP addresses in these CIDR blocks.
  excluded_ip_ranges: The CA is not valid for IP addresses in these CIDR blocks.
  permitted_email_addresses: The CA is valid only for these e-mail addresses or domains of addresses.
  excluded_email_addresses: The CA is not valid for these e-mail addresses or domains of addresses.
  permitted_uri_domains: The CA is valid only for URIs with these hosts.
  excluded_uri_domains: The CA is not valid for URIs with these hosts.
  default_follows_latest_issuer: Makes each new issuer that has a key the default.
  after: Lists only the entries that sort after this one.
  limit: The largest number of entries. By default, the list is complete.
  tidy_cert_store: (compat) It has no effect.
  tidy_revoked_certs: (compat) It has no effect.
  tidy_revocation_list: (compat) It has no effect.
  tidy_revoked_cert_issuer_associations: (compat) It has no effect.
  tidy_expired_issuers: (compat) It has no effect.
  tidy_invalid_certs: (compat) It has no effect.
  tidy_move_legacy_ca_bundle: (compat) It has no effect.
  tidy_acme: (compat) It has no effect.
  safety_buffer: (compat) It has no effect.
  revoked_safety_buffer: (compat) It has no effect.
  issuer_safety_buffer: (compat) It has no effect.
  acme_account_safety_buffer: (compat) It has no effect.
  pause_duration: (compat) It has no effect.
  enabled: (compat) It has no effect.
  interval_duration: (compat) It has no effect.
  maintain_stored_certificate_counts: (compat) It has no effect.
  publish_stored_certificate_count_metrics: (compat) It has no effect.
  page_size: (compat) It has no effect.
  tidy_revocation_queue: (compat) It has no effect.
  tidy_cross_cluster_revoked_certs: (compat) It has no effect.
  tidy_cert_metadata: (compat) It has no effect.
  tidy_cmpv2_nonce_store: (compat) It has no effect.
  revocation_queue_safety_buffer: (compat) It has no effect.
  min_startup_backoff_duration: (compat) It has no effect.
  max_startup_backoff_duration: (compat) It has no effect.
  no_store_metadata: (compat) It has no effect.
objects:
  - name: signed_certificate
    summary: A new certificate.
    fields:
      certificate: (string) The certificate.
      serial_number: (string) Its serial number.
      not_before: (integer) Its start in Unix seconds.
      expiration: (integer) Its end in Unix seconds.
      issuing_ca: (string) The certificate of the issuer.
      ca_chain: (list of string; optional) The issuer and its ancestors. A root has none. That of
        `sign-intermediate` starts with the new certificate.
      private_key: (string; optional) A key that Grove has generated. No later request returns it.
      private_key_type: (string; optional) The type of that key.
      revoke_with_token: (boolean; optional) It is present if the role's option of that name has tied the certificate.
  - name: pki_issuer
    summary: An issuer with its settings.
    fields:
      issuer_id: (string) The ID.
      issuer_name: (string) The name.
      key_id: (string) The ID of its key, or empty if the mount does not have it.
      certificate: (string) The certificate.
      ca_chain: (list of string) The issuer and its ancestors.
      usage: (string) What it may sign, separated by commas.
      revoked: (boolean) Whether it is revoked.
      "*": (any) The other parameters of its `POST`, and `revocation_time` if it is revoked.
  - name: pki_key
    summary: A key of a CA.
    fields:
      key_id: (string) The ID.
      key_name: (string) The name.
      key_type: (string) The type.
  - name: stored_certificate
    summary: The answer of the paths below `cert/`.
    fields:
      certificate: (string) The content in PEM.
      revocation_time: (integer) The time of the revocation in Unix seconds, or 0.
      revocation_time_rfc3339: (string) The same time in RFC 3339, or empty.
      revoke_with_token: (boolean; optional) It is present if the certificate ends with a token.
routes:
  - route: POST root/generate/{exported}
    summary: Creates a self-signed issuer. The first issuer of a mount becomes its default.
    data:
      +: signed_certificate
      issuer_id: (string) The ID of the issuer.
      issuer_name: (string) Its name.
      key_id: (string) The ID of the key.
      key_name: (string) Its name.
    errors:
      400: A name is in use. Or the request has no `issuer_name`, and the subject of a root that has its key and
        has neither expired nor been revoked, which only `root/rotate` accepts.
    example: {common_name: Example Root, issuer_name: root-1, key_type: ec, ttl: 720h}

  - route: POST issuers/generate/root/{exported}
    summary: Creates a self-signed issuer, as `root/generate` does.
    like: POST root/generate/{exported}
    example: {common_name: Old Root, issuer_name: old, key_type: ec}

  - route: POST root/rotate/{exported}
    summary: Creates a self-signed issuer, whose name is `next` unless the request names it.
    like: POST root/generate/{exported}
    example: {common_name: Example Root 2, key_type: ec, ttl: 720h}

  - route: POST config/issuers
    summary: Sets the default issuer.
    parameters:
      default: The ID or name of the issuer.
    data:
      default: (string) The ID of the default issuer.
      default_follows_latest_issuer: (boolean) Whether each new issuer with a key becomes the default.
    example: {default: root-1}

  - route: GET config/issuers
    summary: Reads the default issuer.
    echo: true

  - route: POST root/replace
    summary: Sets the default issuer, to `next` unless the request names another one.
    like: POST config/issuers
    example: {default: next}

  - route: DELETE root
    summary: Deletes all issuers and keys of the mount.
    status: 200
    response: The response has only a warning.

  - route: POST intermediate/generate/{exported}
    summary: Creates the key and the CSR of an intermediate CA.
    description: Have the CSR signed, and send the certificate to `intermediate/set-signed`.
    parameters:
      add_basic_constraints: States in the CSR that it is for a CA, which some CAs require.
    data:
      csr: (string) The CSR.
      key_id: (string) The ID of the key.
      private_key: (string; optional) The key, if it is exported.
      private_key_type: (string; optional) Its type.
    example: {common_name: Example Services, key_type: ec}

  - route: POST issuers/generate/intermediate/{exported}
    summary: Creates the key and the CSR of an intermediate CA, as `intermediate/generate` does.
    like: POST intermediate/generate/{exported}

  - route: POST root/sign-intermediate
    summary: Signs the certificate of a CA.
    description: The holder of that CA can certify every name, unless the request sets constraints.
      A certificate that would outlive its issuer is shortened.
    parameters:
      common_name: The common name. By default, it is that of the CSR.
      use_csr_values: Takes the subject and the extensions from the CSR. The key usage, and the
        constraints that the request sets, stay.
      skid: The subject key ID in hexadecimal. By default, it is a hash of the key.
      enforce_leaf_not_after_behavior: Refuses a certificate that would outlive the issuer if its
        `leaf_not_after_behavior` is `err`.
    data:
      +: signed_certificate
    example: {csr: <csr>, ttl: 240h}

  - route: POST issuer/{issuer_ref}/sign-intermediate
    summary: Signs the certificate of a CA with a given issuer.
    like: POST root/sign-intermediate

  - route: POST intermediate/set-signed
    summary: Imports the certificate of an intermediate CA, and those of its ancestors.
    description: A new issuer with a key becomes the default if the mount has no valid one, or has
      `default_follows_latest_issuer`. Otherwise, a warning says that it does not sign yet.
    parameters:
      certificate: (required) The certificates in PEM.
    data:
      imported_issuers: (list of string or null) The IDs of the new issuers.
      imported_keys: (list of string or null) The IDs of the new keys.
      existing_issuers: (list of string or null) The issuers that the mount had already.
      existing_keys: (list of string or null) The keys that the mount had already.
      mapping: (map of string) The ID of each issuer's key, or empty if the mount does not have it.
    example: {certificate: <certificate>}

  - route: POST intermediate/cross-sign
    summary: Creates a CSR for an existing key, so that a second CA can sign it.
    like: POST intermediate/generate/{exported}
    example: {common_name: Example Root, key_ref: default}

  - route: POST root/sign-self-issued
    summary: Cross-signs a root, whose subject, key, dates and extensions stay.
    parameters:
      certificate: (required) The self-issued CA certificate in PEM.
      require_matching_certificate_algorithms: Refuses a certificate with another type of key than
        the issuer's.
    data:
      +: signed_certificate
    example: {certificate: <CA certificate>}

  - route: POST issuer/{issuer_ref}/sign-self-issued
    summary: Cross-signs a root with a given issuer.
    like: POST root/sign-self-issued

  - route: POST issuers/import/bundle
    summary: Imports CA certificates and private keys. Those that the mount has already are skipped.
    like: POST intermediate/set-signed
    errors:
      400: A key was deleted from the mount, which has another issuer. `keys/import` can bring it back.
    example: {pem_bundle: <CA certificate and key>}

  - route: POST issuers/import/cert
    summary: Imports CA certificates, and refuses keys.
    like: POST intermediate/set-signed
    example: {pem_bundle: <CA certificate>}

  - route: POST config/ca
    summary: Imports CA certificates and private keys, as `issuers/import/bundle` does.
    like: POST issuers/import/bundle

  - route: LIST issuers
    summary: Lists the issuers.
    data:
      keys: (list of string) The IDs.
      key_info: (map of object) For each ID, `issuer_name`, `is_default`, `key_id`, `serial_number`,
        `subject`, `issuer`, `not_after` and `revoked`.

  - route: POST issuer/{issuer_ref}
    summary: Replaces the settings of an issuer.
    description: If the issuer has any URL, its URLs replace those of `config/urls`.
    data:
      +: pki_issuer
    example: {issuer_ref: root-1, issuer_name: root-1, leaf_not_after_behavior: truncate}

  - route: PATCH issuer/{issuer_ref}
    summary: Changes some settings of an issuer.
    like: POST issuer/{issuer_ref}
    data:
      +: pki_issuer
    headers: {Content-Type: application/merge-patch+json}
    example: {issuer_ref: root-1, usage: [crl-signing, ocsp-signing]}

  - route: GET issuer/{issuer_ref}
    summary: Reads an issuer.
    data:
      +: pki_issuer
    errors:
      500: There is no such issuer. Vault's clients rely on this status.

  - route: POST issuer/{issuer_ref}/revoke
    summary: Revokes an issuer, which then issues no more certificates.
    description: If the mount can sign for its parent, the issuer enters the parent's CRL. Otherwise,
      also revoke its certificate where it was signed.
    data:
      +: pki_issuer
    example: {issuer_ref: old}

  - route: DELETE issuer/{issuer_ref}
    summary: Deletes an issuer, and with it its CRL and its OCSP responses.
    description: Its key stays. If the issuer is imported again, its revocations are still in force.
    may_be_empty: true
    example: {issuer_ref: old}

  - route: POST keys/generate/{exported}
    summary: Generates a key for a later issuer.
    parameters:
      exported: (example internal) With `exported`, the response has the key. With `internal`, it has not.
    data:
      +: pki_key
      private_key: (string; optional) The key, if it is exported.
    example: {key_name: spare, key_type: ec}

  - route: POST keys/import
    summary: Imports a private key.
    description: While the mount has an issuer with a key, a key that was deleted from it needs the `key_name`
      `restored-ID`, with its ID.
    parameters:
      pem_bundle: (required) One unencrypted private key in PEM.
    data:
      +: pki_key
    example: {pem_bundle: <private key>, key_name: imported}

  - route: LIST keys
    summary: Lists the keys.
    data:
      keys: (list of string) The IDs.
      key_info: (map of object) For each ID, `key_name` and `is_default`.

  - route: POST key/{key_ref}
    summary: Renames a key.
    data:
      +: pki_key
    example: {key_ref: imported, key_name: partner}

  - route: GET key/{key_ref}
    summary: Describes a key, and never returns it.
    data:
      +: pki_key
      subject_key_id: (string) The ID that the certificates of this key have.

  - route: DELETE key/{key_ref}
    summary: Deletes a key that no issuer uses.

  - route: POST config/keys
    summary: Sets the default key.
    parameters:
      default: (required) The ID or name of the key.
    data:
      default: (string) The ID of the default key.
    example: {default: spare}

  - route: GET config/keys
    summary: Reads the default key.
    echo: true

  - route: POST config/urls
    summary: Changes the URLs that new certificates name.
    data:
      "*": (any) The parameters as they are stored.
    example: {crl_distribution_points: ["http://pki.example.com/v1/pki/crl"]}

  - route: GET config/urls
    summary: Reads the URLs.
    echo: true

  - route: POST config/cluster
    summary: Changes the values of the templates in URLs.
    data:
      "*": (any) The parameters as they are stored.
    example: {aia_path: "http://pki.example.com/v1/pki"}

  - route: GET config/cluster
    summary: Reads the values of the templates in URLs.
    echo: true

  - route: POST config/crl
    summary: Changes the configuration of CRLs and OCSP.
    data:
      "*": (any) The parameters as they are stored.
    example: {expiry: 24h}

  - route: GET config/crl
    summary: Reads the configuration of CRLs and OCSP.
    echo: true

  - route: POST roles/{name}
    summary: Creates or replaces a role.
    parameters:
      name: (example web) The name of the role.
    data:
      "*": (any) The parameters as they are stored.
    example: {allowed_domains: [example.com], allow_subdomains: true, key_type: ec, ttl: 24h}

  - route: PATCH roles/{name}
    summary: Changes some fields of a role.
    like: POST roles/{name}
    echo: true
    headers: {Content-Type: application/merge-patch+json}
    example: {max_ttl: 72h}

  - route: GET roles/{name}
    summary: Reads a role.
    like: POST roles/{name}
    echo: true

  - route: LIST roles
    summary: Lists the roles.

  - route: DELETE roles/{name}
    summary: Deletes a role. Its certificates stay valid.
    like: POST roles/{name}

  - route: POST issue/{role}
    summary: Generates a key and a certificate for it. Grove does not keep the key.
    description: With `generate_lease`, the envelope describes the lease of the certificate.
    parameters:
      key_type: The type of the key. It applies only, and is required, if that of the role is `any`.
    data:
      +: signed_certificate
    errors:
      400: The role does not allow a name, or the certificate would outlive its issuer.
    example: {common_name: www.example.com, alt_names: [shop.example.com]}

  - route: POST issuer/{issuer_ref}/issue/{role}
    summary: Generates a key and a certificate with another issuer than the role's.
    like: POST issue/{role}

  - route: POST sign/{role}
    summary: Signs a certificate for the key in a CSR.
    description: Grove takes only the key and the names from the CSR, and checks them by the role.
    data:
      +: signed_certificate
    errors:
      400: The role does not allow a name or the key, or the certificate would outlive its issuer.
    example: {csr: <CSR>}

  - route: POST issuer/{issuer_ref}/sign/{role}
    summary: Signs a certificate with another issuer than the role's.
    like: POST sign/{role}

  - route: POST sign-verbatim
    summary: Signs a certificate with the subject and the extensions of a CSR, and checks no name.
    description: Grant it only to callers that may have a certificate for every name. The certificate
      is never a CA or an OCSP signer, and has the URLs and key IDs of the mount. The fields for
      names, except `other_sans`, have no effect, but the rules of policies for them judge the CSR.
    parameters:
      issuer_ref: (example default) The issuer. In the body, only the default issuer is accepted.
      role: (example web) A role that supplies the issuer, the lifetime and the way of revocation.
        Its rules for names and keys do not apply.
      key_usage: (default DigitalSignature,KeyAgreement,KeyEncipherment) The key usages, unless the
        CSR has its own.
      basic_constraints_valid_for_non_ca: Adds an extension that states that the certificate is no CA.
    data:
      +: signed_certificate
    example: {csr: <CSR>, ttl: 1h}

  - route: POST sign-verbatim/{role}
    summary: Signs a CSR verbatim, with the issuer and the lifetime of a role.
    like: POST sign-verbatim

  - route: POST issuer/{issuer_ref}/sign-verbatim
    summary: Signs a CSR verbatim with a given issuer.
    like: POST sign-verbatim

  - route: POST issuer/{issuer_ref}/sign-verbatim/{role}
    summary: Signs a CSR verbatim with a given issuer and the lifetime of a role.
    like: POST sign-verbatim

  - route: POST revoke
    summary: Revokes a certificate. After the response, the CRL and OCSP of every node show it.
    parameters:
      serial_number: The serial number of a stored certificate.
      certificate: The certificate in PEM, in place of `serial_number`. It need not be stored.
    response: For an expired certificate, the response has only a warning. The same applies to an unknown
      serial number that this mount can have issued, unless it resembles a stored one.
    data:
      state: (string) Always `revoked`.
      revocation_time: (integer) The time of the first revocation in Unix seconds.
      revocation_time_rfc3339: (string) The same time in RFC 3339.
    errors:
      400: The certificate is unknown, or is an issuer of the mount.
    example: {serial_number: <serial>}

  - route: POST revoke-with-key
    summary: Revokes a certificate whose private key the caller has.
    like: POST revoke
    parameters:
      private_key: (required) The private key in PEM.
    example: {serial_number: <serial>, private_key: <key of the certificate>}

  - route: LIST certs
    summary: Lists the serial numbers of the stored certificates that have not expired.

  - route: LIST certs/detailed
    summary: Describes the stored certificates that have not expired.
    data:
      keys: (list of string) The serial numbers.
      key_info: (map of object) For each one, `common_name`, the first five `dns_names`, `issuer`,
        `key_type`, `key_bits`, `not_before` and `not_after`.

  - route: POST certs/import
    summary: Stores a certificate that an issuer of the mount has signed at another server.
    description: Its serial number is then enough to revoke it. A certificate that has expired or is
      stored already is skipped.
    parameters:
      certificate: (required) The certificate in PEM.
    data:
      serial_number: (string) Its serial number.
    example: {certificate: <CA certificate>}

  - route: LIST certs/revoked
    summary: Lists the serial numbers of the revoked certificates that have not expired.

  - route: GET cert/{serial}
    summary: Reads a stored certificate that has not expired.
    data:
      +: stored_certificate
      issuer_id: (string) The issuer. If the mount has had several with its subject and key, it is the first.

  - route: GET cert/{serial}/raw
    summary: Returns a stored certificate in DER.
    content: [application/pkix-cert]

  - route: GET cert/{serial}/raw/pem
    summary: Returns a stored certificate in PEM.
    content: [application/pem-certificate-chain]

  - route: GET ca
    summary: Returns the default issuer in DER.
    content: [application/pkix-cert]

  - route: GET ca/pem
    summary: Returns the default issuer in PEM.
    content: [application/pem-certificate-chain]

  - route: GET ca_chain
    summary: Returns the default issuer and its ancestors in PEM.
    content: [application/pem-certificate-chain]

  - route: GET cert/ca
    summary: Returns the default issuer in JSON.
    data:
      +: stored_certificate

  - route: GET cert/ca/raw
    summary: Returns the default issuer in DER, as `ca` does.
    content: [application/pkix-cert]

  - route: GET cert/ca/raw/pem
    summary: Returns the default issuer in PEM, as `ca/pem` does.
    content: [application/pem-certificate-chain]

  - route: GET cert/ca_chain
    summary: Returns the default issuer and its ancestors in JSON.
    data:
      +: stored_certificate
      ca_chain: (string) The same as `certificate`.

  - route: GET issuer/{issuer_ref}/der
    summary: Returns an issuer in DER.
    content: [application/pkix-cert]

  - route: GET issuer/{issuer_ref}/pem
    summary: Returns an issuer in PEM.
    content: [application/pem-certificate-chain]

  - route: GET issuer/{issuer_ref}/json
    summary: Returns an issuer and its ancestors in JSON.
    data:
      issuer_id: (string) The ID.
      issuer_name: (string) The name.
      certificate: (string) The certificate.
      ca_chain: (list of string) The issuer and its ancestors.

  - route: GET crl
    summary: Returns the CRL of the default issuer in DER.
    content: [application/pkix-crl]

  - route: GET crl/pem
    summary: Returns the CRL of the default issuer in PEM.
    content: [application/x-pem-file]

  - route: GET cert/crl
    summary: Returns the CRL of the default issuer in JSON.
    data:
      +: stored_certificate

  - route: GET issuer/{issuer_ref}/crl/der
    summary: Returns the CRL of an issuer in DER.
    content: [application/pkix-crl]

  - route: GET issuer/{issuer_ref}/crl/pem
    summary: Returns the CRL of an issuer in PEM.
    content: [application/x-pem-file]

  - route: GET issuer/{issuer_ref}/crl
    summary: Returns the CRL of an issuer in JSON.
    data:
      crl: (string) The CRL in PEM.

  - route: GET crl/rotate
    summary: Makes all nodes sign their CRLs anew, which they otherwise do by themselves.
    data:
      success: (boolean) Always true.

  - route: GET crl/delta
    summary: Returns the delta CRL of the default issuer in DER. It has all entries of the CRL.
    content: [application/pkix-crl]

  - route: GET crl/delta/pem
    summary: Returns the delta CRL of the default issuer in PEM.
    content: [application/x-pem-file]

  - route: GET cert/delta-crl
    summary: Returns the delta CRL of the default issuer in JSON.
    data:
      +: stored_certificate

  - route: GET issuer/{issuer_ref}/crl/delta/der
    summary: Returns the delta CRL of an issuer in DER.
    content: [application/pkix-crl]

  - route: GET issuer/{issuer_ref}/crl/delta/pem
    summary: Returns the delta CRL of an issuer in PEM.
    content: [application/x-pem-file]

  - route: GET issuer/{issuer_ref}/crl/delta
    summary: Returns the delta CRL of an issuer in JSON.
    data:
      crl: (string) The delta CRL in PEM.

  - route: GET crl/rotate-delta
    summary: Does the same as `crl/rotate`.
    data:
      success: (boolean) Always true.

  - route: POST ocsp
    summary: Answers an OCSP request for one certificate.
    description: The status is `unknown` for a serial number that the mount has not stored, except for
      the certificates of a `no_store` role. An Ed25519 issuer cannot answer.
    parameters:
      body: The request in base64. With the type `application/ocsp-request`, the body is its DER.
    content: [application/ocsp-response]
    errors:
      400: The request is malformed.
      401: No issuer of the mount can answer, or OCSP is disabled.
      429: Too many requests wait for a signature.
    example: {body: <OCSP request>}

  - route: GET ocsp/{request}
    summary: Answers an OCSP request in the path.
    parameters:
      request: (example <escaped OCSP request>) The request in base64. Its slashes may be escaped.
    content: [application/ocsp-response]

  - route: POST tidy
    summary: Does nothing, because expired certificates leave by themselves.
    status: 202
    response: The response has only a warning.

  - route: GET tidy-status
    summary: Reports that no tidy runs.
    data:
      state: (string) Always `Finished`.
      "*": (any) Vault's other fields, for a run that has just found nothing.

  - route: POST tidy-cancel
    summary: Does nothing, and answers as `tidy-status` does.
    data:
      state: (string) Always `Finished`.
      "*": (any) The other fields of `tidy-status`.

  - route: POST config/auto-tidy
    summary: Stores settings that have no effect.
    data:
      "*": (any) The parameters as they are stored.
    example: {enabled: true}

  - route: GET config/auto-tidy
    summary: Reads the settings that were stored.
    echo: true
