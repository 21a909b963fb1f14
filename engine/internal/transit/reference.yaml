title: Transit engine
intro: |
  The engine encrypts, signs and computes HMACs with keys that clients use but never hold. It stores
  none of their data. The [guide](../transit.md) explains keys, rotation and backups. Binary values
  are base64, and a request has at most 32 MiB.
parameters:
  name: (example orders) The name of the key.
  key_version: The version of the key to use. By default, it is the latest.
  context: The context in base64, which a derived key requires and any other key refuses. A restored key
    ignores a useless context with a warning, unless a policy lists its values.
  nonce: (compat) The nonce of a restored key with Vault's first convergent scheme.
  padding_scheme: (compat) With `pkcs1v15`, an RSA key with `allow_pkcs1v15_decryption` also decrypts that padding.
  decrypt_padding_scheme: (compat) As `padding_scheme` of a decryption.
  associated_data: Data in base64 that the ciphertext is bound to. A decryption needs the same data.
  batch_input: Up to 10,000 items, each of which is served like a request. An item contains the fields
    with the data, `context`, `associated_data` and `key_version`, and may have a `reference` for its
    result. Of these, only `key_version` also counts beside the batch. Policies judge each item.
  partial_failure_response_code: (default 400) The status of a batch in which some items, but not
    all, were refused.
  ciphertext: The ciphertext, with its prefix.
  input: The data in base64. The request, or each item of its batch, must have it.
  hash_algorithm: (default sha2-256; example sha2-256) One of `sha1`, `sha2-224`, `sha2-256`,
    `sha2-384`, `sha2-512`, `sha3-224`, `sha3-256`, `sha3-384` and `sha3-512`, or `none` for a
    prehashed `pkcs1v15` signature. Ed25519 ignores it.
  algorithm: (default sha2-256; example sha2-256) One of `sha1`, `sha2-224`, `sha2-256`, `sha2-384`,
    `sha2-512`, `sha3-224`, `sha3-256`, `sha3-384` and `sha3-512`.
  prehashed: The input is the hash already. Ed25519 ignores this.
  signature_algorithm: (default pss) The padding of an RSA signature, `pss` or `pkcs1v15`.
  marshaling_algorithm: (default asn1) With `jws`, the signature is in base64url, and that of ECDSA
    has the form that a JWT needs.
  salt_length: (default auto) The salt of `pss`, as `auto`, `hash` or a number of bytes.
  exportable: The secret key can be exported. This cannot be undone.
  allow_plaintext_backup: An exportable key can be backed up in clear. This cannot be undone.
  auto_rotate_period: The age at which Grove rotates the key, at least an hour. With 0, it never does.
  hash_function: (default SHA256) The hash of RSA-OAEP, which is `SHA1`, `SHA224`, `SHA256`, `SHA384`
    or `SHA512`.
  public_key: A public key in PEM, instead of `ciphertext`. Such a version only verifies or encrypts.
  version: (example latest) A version, or `latest`.
  source: (example platform) One of `platform`, `seal` and `all`, which all use the operating system.
    A number counts as `bytes`.
  bytes: (default 32; example 16) The number of bytes, up to 131,072.
objects:
  - name: transit_key
    summary: A key of the transit engine, without its secrets.
    fields:
      name: (string) The name of the key.
      type: (string) The algorithm and the size.
      keys: (map of any) The versions from `min_decryption_version` on. A symmetric one is the Unix
        time of its creation. Any other is an object with `name`, `public_key`, `certificate_chain`
        and `creation_time`.
      latest_version: (integer) The version that requests use by default.
      min_decryption_version: (integer) Earlier versions are out of use.
      min_encryption_version: (integer) Earlier versions only decrypt and verify.
      min_available_version: (integer) Earlier versions are destroyed.
      keep_versions: (integer) The number of versions that stay in use, or 0 for all.
      auto_rotate_period: (seconds) The age at which Grove rotates the key, or 0.
      derived: (boolean) Whether requests need a context.
      kdf: (string; optional) For a derived key, `hkdf_sha256`. A restored one may have `hmac-sha256-counter`.
      kdf_mode: (string; optional) The `kdf`, if that is `hmac-sha256-counter`.
      convergent_encryption: (boolean; optional) Whether equal plaintexts get equal ciphertexts.
      convergent_encryption_version: (integer; optional) For a convergent key, -1. A restored one may have 1 or 2.
      key_size: (integer; optional) The bytes of a key of the type `hmac`.
      exportable: (boolean) Whether the secret key can be exported.
      allow_plaintext_backup: (boolean) Whether the key can be backed up.
      deletion_allowed: (boolean) Whether the key can be deleted.
      soft_deleted: (boolean) Whether the key is turned off.
      imported_key: (boolean) Whether all versions were imported.
      imported_key_allow_rotation: (boolean; optional) Whether Grove may rotate the imported key.
      restore_info: (object; optional) The `time` of the last restore, and the latest `version` in
        its backup.
      supports_encryption: (boolean) Whether the type encrypts.
      supports_decryption: (boolean) Whether the type decrypts.
      supports_signing: (boolean) Whether the type signs.
      supports_derivation: (boolean) Whether a key of the type can be derived.
routes:
  - route: POST keys/{name}
    summary: Creates a key.
    description: An existing key stays as it is, and the response has a warning.
    parameters:
      context: (compat) As in a read.
    data:
      +: transit_key
    errors:
      400: The key exists with another `type`, `derived`, `convergent_encryption` or `key_size` than the request names.
        Or it has `exportable` or `allow_plaintext_backup`, and the request sends false.
      503: Too many RSA keys are being generated on this node.
    example: {type: rsa-2048, exportable: true, allow_plaintext_backup: true}

  - route: GET keys/{name}
    summary: Reads the settings and the public keys of a key.
    parameters:
      context: For a derived Ed25519 key, the context in base64 whose public keys the response shows.
    data:
      +: transit_key

  - route: LIST keys
    summary: Lists the keys.
    parameters:
      after: Only the names after this one are listed.
      limit: The largest number of names. By default, all are listed.

  - route: DELETE keys/{name}
    summary: Deletes a key with all its versions.
    errors:
      400: The key does not exist, or lacks `deletion_allowed`.

  - route: POST encrypt/{name}
    summary: Encrypts data.
    description: If the key does not exist, the request creates it, as a derived key if it has a
      `context`.
    parameters:
      plaintext: The data in base64.
      type: (default aes256-gcm96) The type of a key that the request creates, which must be an AES
        or ChaCha20 type.
      convergent_encryption: A key that the request creates is convergent.
    data:
      ciphertext: (string; optional) The ciphertext, which starts with the version, as in `vault:v1:`.
      key_version: (integer; optional) The version that has encrypted.
      batch_results: (list of object; optional) For a batch, the other fields or an `error`
        for each item, with its `reference`.
    errors:
      400: The request or an item of its batch is invalid. The other items have their results.
    example: {plaintext: aGVsbG8=}

  - route: POST decrypt/{name}
    summary: Decrypts a ciphertext.
    data:
      plaintext: (string; optional) The data in base64.
      batch_results: (list of object; optional) For a batch, the `plaintext` or an `error` for each
        item, with its `reference`.
    errors:
      400: A ciphertext was changed, belongs to another key or context, or has a version that is out
        of use. The other items of a batch have their results.
    example: {ciphertext: <ciphertext>}

  - route: POST keys/{name}/rotate
    summary: Adds a version to a key, which new ciphertexts and signatures then use.
    data:
      +: transit_key
    errors:
      400: The key was imported without `allow_rotation`.

  - route: POST rewrap/{name}
    summary: Encrypts a ciphertext again with the latest version, without revealing the plaintext.
    data:
      ciphertext: (string; optional) The ciphertext, which starts with the version, as in `vault:v1:`.
      key_version: (integer; optional) The version that has encrypted.
      batch_results: (list of object; optional) For a batch, the other fields or an `error`
        for each item, with its `reference`.
    example: {ciphertext: <ciphertext>}

  - route: POST datakey/{type}/{name}
    summary: Generates a key with which the client encrypts large data itself.
    parameters:
      type: (example plaintext) With `plaintext`, the response has the data key in clear, too. With
        `wrapped`, it has only the ciphertext.
      bits: (default 256) The size of the data key, which is 128, 256 or 512.
    data:
      plaintext: (string; optional) The data key in base64.
      ciphertext: (string) The encrypted data key.
      key_version: (integer) The version that has encrypted.

  - route: POST sign/{name}
    summary: Signs data.
    parameters:
      algorithm: (compat) It has no effect. Use `hash_algorithm`.
    data:
      signature: (string; optional) The signature, which starts with the version.
      key_version: (integer; optional) The version that has signed.
      public_key: (string; optional) For a derived key, the public key of the context.
      batch_results: (list of object; optional) For a batch, the other fields or an `error` for each
        item, with its `reference`.
    example: {input: aGVsbG8=}

  - route: POST sign/{name}/{hash_algorithm}
    like: POST sign/{name}
    summary: Signs data with the hash that the path names.

  - route: POST verify/{name}
    summary: Verifies a signature or an HMAC.
    parameters:
      signature: The signature, with its prefix.
      hmac: The HMAC with its prefix, instead of `signature`.
      algorithm: (compat) The hash of an HMAC, if `hash_algorithm` is absent.
    data:
      valid: (boolean; optional) Whether the key has made the signature or HMAC for the input.
      batch_results: (list of object; optional) For a batch, `valid` and perhaps an `error` for each
        item, with its `reference`.
    example: {input: aGVsbG8=, signature: <signature>}

  - route: POST verify/{name}/{hash_algorithm}
    like: POST verify/{name}
    summary: Verifies a signature or an HMAC with the hash that the path names.

  - route: POST hmac/{name}
    summary: Computes an HMAC. Each version of each key has a separate secret for that.
    parameters:
      context: (compat) It is refused as for a key that is not derived, because the key of an HMAC never is.
    data:
      hmac: (string; optional) The HMAC, which starts with the version.
      batch_results: (list of object; optional) For a batch, the `hmac` or an `error` for each item,
        with its `reference`.
    example: {input: aGVsbG8=}

  - route: POST hmac/{name}/{algorithm}
    like: POST hmac/{name}
    summary: Computes an HMAC with the hash that the path names.

  - route: POST keys/{name}/csr
    summary: Signs a certificate request for an asymmetric key.
    parameters:
      version: The version of the key. By default, it is the latest.
      csr: A request in PEM, whose subject and extensions the new one gets.
    data:
      name: (string) The name of the key.
      type: (string) The type of the key.
      csr: (string) The request in PEM.
    example: {version: 2}

  - route: POST keys/{name}/config
    summary: Changes the settings of a key.
    parameters:
      min_decryption_version: Puts the earlier versions out of use. Lowering it brings them back.
      min_encryption_version: Earlier versions only decrypt and verify. It is 0, or at least
        `min_decryption_version`.
      deletion_allowed: The key can be deleted.
      allow_pkcs1v15_decryption: An RSA key decrypts and rewraps the padding `pkcs1v15`, whose errors let a
        caller forge signatures. It is off by default, and the key shows it only while it is on.
    data:
      +: transit_key
    example: {min_decryption_version: 2, min_encryption_version: 2, deletion_allowed: true}

  - route: POST keys/{name}/trim
    summary: Destroys old versions of a key, now or as it rotates.
    parameters:
      min_available_version: Destroys the earlier versions at once. They must be below
        `min_decryption_version`, and `min_encryption_version` must be set.
      keep_versions: Keeps only this number of versions in use, at least 2, by raising
        `min_decryption_version`. Grove destroys a version seven days after that. With 0, all stay.
    data:
      +: transit_key
    example: {min_available_version: 2}

  - route: DELETE keys/{name}/soft-delete
    summary: Turns a key off, and keeps its versions.
    data:
      +: transit_key

  - route: POST keys/{name}/soft-delete-restore
    summary: Turns a key on again.
    data:
      +: transit_key

  - route: GET export/{type}/{name}
    summary: Exports the versions that are in use.
    description: All types but `public-key` and `certificate-chain` need an exportable key.
    parameters:
      type: (example public-key) One of `encryption-key`, `signing-key`, `hmac-key`, `public-key` and
        `certificate-chain`.
      format: With `der` or `pem`, an asymmetric key has the format PKCS 8 or PKIX. By default, RSA
        and ECDSA keys are PEM in their traditional formats, and others are `raw` bytes in base64.
    data:
      name: (string) The name of the key.
      type: (string) The type of the key.
      keys: (map of string) The exported keys by version.

  - route: GET export/{type}/{name}/{version}
    like: GET export/{type}/{name}
    summary: Exports one version.

  - route: GET byok-export/{destination}/{name}
    summary: Exports the versions of an exportable key, wrapped for an import elsewhere.
    parameters:
      destination: (example orders) An RSA key of this mount, such as the imported wrapping key of
        another one.
      hash: (default SHA256) The hash of RSA-OAEP, as `hash_function` of an import.
    data:
      name: (string) The name of the key.
      type: (string) The type of the key.
      keys: (map of string) The exported keys by version.

  - route: GET byok-export/{destination}/{name}/{version}
    like: GET byok-export/{destination}/{name}
    summary: Exports one version, wrapped for an import elsewhere.

  - route: GET backup/{name}
    summary: Returns a key with all its versions and settings, in clear.
    data:
      backup: (string) The backup, which Vault and OpenBao can restore, too.
    errors:
      500: The key lacks `exportable` or `allow_plaintext_backup`.

  - route: POST restore/{name}
    summary: Restores the backup of a key under a name.
    parameters:
      name: (example orders-copy) The name of the key. By default, it is that in the backup.
      backup: (required) A backup of Grove, Vault or OpenBao.
      force: Allows a name that exists. If that is the same key, it gains the versions of the backup
        and loses none. A backup that differs in a version, or has none in common, is refused.
    errors:
      400: The backup is invalid, or does not match the existing key.
      500: The name exists, and `force` is not set.
    example: {backup: <backup>}

  - route: POST restore
    like: POST restore/{name}
    summary: Restores the backup of a key under its own name.
    example: {backup: <backup>, force: true}

  - route: GET wrapping_key
    summary: Returns the RSA key under which keys are imported. The first request generates it.
    data:
      public_key: (string) The public key of 4,096 bits, in PEM.

  - route: POST keys/{name}/import
    summary: Creates a key from existing material. `grove transit import` does the wrapping.
    parameters:
      name: (example partner) The name of the key.
      ciphertext: In base64, a random AES-256 key under RSA-OAEP with the wrapping key, followed by
        the material under that AES key as in RFC 5649. The material is a symmetric key, or a private
        key in PKCS 8 and DER.
      type: (default aes256-gcm96) The type of the key, as for a new one.
      derived: Each request must name a context.
      context: (compat) It has no effect, and is refused without `derived`.
      convergent_encryption: Equal plaintexts in one context get equal ciphertexts.
      allow_rotation: Grove may rotate the key. After that, no further version can be imported.
    example:
      type: ed25519
      public_key: "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=\n-----END PUBLIC KEY-----\n"

  - route: POST keys/{name}/import_version
    like: POST keys/{name}/import
    summary: Adds a version to an imported key.
    description: The material of the latest version changes nothing, and that of an earlier one is refused.
      That includes the last 1,000 versions that were trimmed.
    parameters:
      version: An existing version that has only its public key, and gets its private key.
    example:
      public_key: "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=\n-----END PUBLIC KEY-----\n"

  - route: POST keys/{name}/set-certificate
    summary: Stores the certificates of a version, which reads and backups of the key then include.
    parameters:
      name: (example partner) The name of the key.
      version: The version of the key. By default, it is the latest.
      certificate_chain: (required) The certificate and then its authorities, in PEM.
    data:
      name: (string) The name of the key.
      type: (string) The type of the key.
      certificate_chain: (string) The stored certificates.
    example:
      certificate_chain: "-----BEGIN CERTIFICATE-----\nMIHKMH4CAQEwBQYDK2VwMBIxEDAOBgNVBAMMB3BhcnRuZXIwHhcNMjYxMjMxMTk0\nMDU5WhcNMjcwMTMwMTk0MDU5WjASMRAwDgYDVQQDDAdwYXJ0bmVyMCowBQYDK2Vw\nAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURowBQYDK2VwA0EA88dH\nhPG7tD6TSvMe8Z+IO36Kif46AgLEyY0XQ0tFCo/5kfP6MnVGJkgkl6V7+NfJdGer\n3N//W3f62FK/SjnaCQ==\n-----END CERTIFICATE-----\n"

  - route: POST cache-config
    summary: Stores a cache size for Vault's clients. It has no effect.
    parameters:
      size: It is 0, or at least 10.
    data:
      size: (integer) The stored size.
    example: {size: 500}

  - route: GET cache-config
    summary: Reads that size.
    data:
      size: (integer) The stored size.

  - route: POST config/keys
    summary: Changes the settings of the mount.
    data:
      disable_upsert: (boolean) Whether an encryption never creates its key.
    example: {disable_upsert: true}

  - route: GET config/keys
    summary: Reads the settings of the mount.
    data:
      disable_upsert: (boolean) Whether an encryption never creates its key.

  - route: POST hash
    summary: Hashes data.
    parameters:
      input: (required) The data in base64.
      format: (default hex) The encoding of the result, `hex` or `base64`.
    data:
      sum: (string) The hash.
    example: {input: aGVsbG8=}

  - route: POST hash/{algorithm}
    like: POST hash
    summary: Hashes data with the algorithm that the path names.

  - route: POST random
    summary: Returns random bytes.
    parameters:
      format: (default base64) The encoding of the result, `hex` or `base64`.
    data:
      random_bytes: (string) The bytes.
    example: {format: hex}

  - route: POST random/{source}
    like: POST random
    summary: Returns random bytes, with their source or their number in the path.

  - route: POST random/{source}/{bytes}
    like: POST random
    summary: Returns random bytes, with their source and their number in the path.
