title: Unseal keys
summary: Seal a node, replace the unseal keys, and generate a root token with them.
intro: |
  Unless its configuration names another seal, the [unseal keys](../unseal-keys.md) encrypt
  the keys on a node's disk. [`sys/init`](cluster.md#post-sysinit) creates them, and [`sys/unseal`](cluster.md#post-sysunseal)
  takes them. The holders of enough keys can replace them in any cluster, by a *rekey*. An attempt
  lasts 24 hours, and [every node](../unseal-keys.md#attempts-in-a-cluster) continues it. A cluster has
  one set of keys, so the four families of routes below share one attempt. If it was begun with a token,
  reading or canceling it needs a token that may do so below `sys/rotate`.
routes:
  - route: POST sys/seal
    summary: Seals this node, until it gets the unseal keys again.
    description: The node hands over its leadership, closes its state and drops its keys. The other
      nodes keep serving if they have a majority. A development server closes only its API.
    errors:
      400: The unseal keys are not the seal of this node.

  - route: POST sys/rekey/init
    summary: Starts a rekey.
    parameters:
      secret_shares: (required) The number of new keys, at most 255.
      secret_threshold: The number of them that will be needed. The default is a majority.
      require_verification: The present keys stay active until enough new ones are sent back.
      stored_shares: (compat) It has no effect.
      pgp_keys: One [PGP public key](../pgp.md#the-api) for each new key, which encrypts it.
      backup: (compat) It is refused, because Grove stores no copy of the new keys.
    plain:
      +: rekey
    errors:
      400: A rekey is under way, a number is out of range, a PGP key is unusable, or the cluster has no unseal keys.
      405: The listener has `disable_unauthed_rekey_endpoints`.
    example: {secret_shares: 1, secret_threshold: 1, require_verification: true}

  - route: GET sys/rekey/init
    summary: Describes the rekey that is under way.
    plain:
      +: rekey

  - route: DELETE sys/rekey/init
    summary: Cancels the rekey. The present keys stay active.

  - route: POST sys/rekey/update
    summary: Takes one of the present keys, and returns the new keys with the last required one.
    description: Without verification, the present keys end once the response has been sent, and
      the last step refuses response wrapping.
    permission: The caller proves that it holds an unseal key.
    parameters:
      key: (required) One of the present keys, in hexadecimal or base64.
      nonce: (required) The `nonce` of the rekey.
    plain:
      +: rekey_step
    errors:
      400: No rekey is under way, the nonce is wrong, or the key is wrong or repeated. That does not
        undo the progress.
    example: {key: <unseal key>, nonce: <nonce of the rekey>}

  - route: GET sys/rekey/verify
    summary: Describes the verification of the new keys.
    plain:
      +: rekey_verification
    errors:
      400: No rekey is under way.

  - route: POST sys/rekey/verify
    summary: Takes one of the new keys. The last required one ends the present keys.
    parameters:
      key: (required) One of the new keys, in hexadecimal or base64.
      nonce: (required) The `verification_nonce` of the rekey.
    plain:
      +: rekey_verification
    errors:
      400: No verification is under way, the nonce is wrong, or the key is wrong or repeated.
    example: {key: <new unseal key>, nonce: <verification nonce>}

  - route: DELETE sys/rekey/verify
    summary: Restarts the verification with a new nonce. The new keys stay the same.
    plain:
      +: rekey_verification

  - route: POST sys/rekey-recovery-key/init
    summary: Is the same as `POST sys/rekey/init`.
    like: POST sys/rekey/init

  - route: GET sys/rekey-recovery-key/init
    summary: Is the same as `GET sys/rekey/init`.
    like: GET sys/rekey/init

  - route: DELETE sys/rekey-recovery-key/init
    summary: Is the same as `DELETE sys/rekey/init`.
    like: DELETE sys/rekey/init

  - route: POST sys/rekey-recovery-key/update
    summary: Is the same as `POST sys/rekey/update`.
    like: POST sys/rekey/update

  - route: GET sys/rekey-recovery-key/verify
    summary: Is the same as `GET sys/rekey/verify`.
    like: GET sys/rekey/verify

  - route: POST sys/rekey-recovery-key/verify
    summary: Is the same as `POST sys/rekey/verify`.
    like: POST sys/rekey/verify

  - route: DELETE sys/rekey-recovery-key/verify
    summary: Is the same as `DELETE sys/rekey/verify`.
    like: DELETE sys/rekey/verify

  - route: POST sys/rotate/root/init
    summary: Is `POST sys/rekey/init` for a caller with a token, as in OpenBao.
    like: POST sys/rekey/init
    data:
      +: rekey

  - route: GET sys/rotate/root/init
    summary: Is `GET sys/rekey/init` for a caller with a token, as in OpenBao.
    data:
      +: rekey

  - route: DELETE sys/rotate/root/init
    summary: Is `DELETE sys/rekey/init` for a caller with a token, as in OpenBao.

  - route: POST sys/rotate/root/update
    summary: Is `POST sys/rekey/update` for a caller with a token, as in OpenBao.
    like: POST sys/rekey/update
    data:
      +: rekey_step

  - route: GET sys/rotate/root/verify
    summary: Is `GET sys/rekey/verify` for a caller with a token, as in OpenBao.
    data:
      +: rekey_verification

  - route: POST sys/rotate/root/verify
    summary: Is `POST sys/rekey/verify` for a caller with a token, as in OpenBao.
    like: POST sys/rekey/verify
    data:
      +: rekey_verification

  - route: DELETE sys/rotate/root/verify
    summary: Is `DELETE sys/rekey/verify` for a caller with a token, as in OpenBao.
    data:
      +: rekey_verification

  - route: POST sys/rotate/recovery/init
    summary: Is the same as `POST sys/rotate/root/init`.
    like: POST sys/rotate/root/init

  - route: GET sys/rotate/recovery/init
    summary: Is the same as `GET sys/rotate/root/init`.
    like: GET sys/rotate/root/init

  - route: DELETE sys/rotate/recovery/init
    summary: Is the same as `DELETE sys/rotate/root/init`.
    like: DELETE sys/rotate/root/init

  - route: POST sys/rotate/recovery/update
    summary: Is the same as `POST sys/rotate/root/update`.
    like: POST sys/rotate/root/update

  - route: GET sys/rotate/recovery/verify
    summary: Is the same as `GET sys/rotate/root/verify`.
    like: GET sys/rotate/root/verify

  - route: POST sys/rotate/recovery/verify
    summary: Is the same as `POST sys/rotate/root/verify`.
    like: POST sys/rotate/root/verify

  - route: DELETE sys/rotate/recovery/verify
    summary: Is the same as `DELETE sys/rotate/root/verify`.
    like: DELETE sys/rotate/root/verify

  - route: POST sys/generate-root-token/attempt
    summary: Is `POST sys/generate-root/attempt` for a caller with a token, as in OpenBao.
    parameters:
      otp: A one-time pad of `otp_length` characters. By default, Grove generates one and returns it once.
      ttl: The lifetime of the root token, at most 24 hours. The shortest of all steps applies.
      local: It selects the [attempt of this node](../root-token.md#a-lost-root-token), and not that of
        the cluster.
      pgp_key: A [PGP public key](../pgp.md#the-api) that encrypts the token, in place of `otp`.
    data:
      +: root_generation

  - route: GET sys/generate-root-token/attempt
    summary: Is `GET sys/generate-root/attempt` for a caller with a token.
    parameters:
      local: It selects the [attempt of this node](../root-token.md#a-lost-root-token), and not that of
        the cluster.
    data:
      +: root_generation

  - route: DELETE sys/generate-root-token/attempt
    summary: Is `DELETE sys/generate-root/attempt` for a caller with a token.
    parameters:
      local: It selects the [attempt of this node](../root-token.md#a-lost-root-token), and not that of
        the cluster.

  - route: POST sys/generate-root-token/update
    summary: Is `POST sys/generate-root/update` for a caller with a token.
    parameters:
      nonce: (required) The `nonce` of the attempt.
      key: (required) One unseal key.
      ttl: The lifetime of the root token, at most 24 hours. Without it, the token never expires.
    data:
      +: root_generation
    example: {key: <unseal key>, nonce: <nonce>, ttl: 1h}

  - route: POST sys/decode-token
    summary: Decodes a generated root token, for clients that cannot compute the XOR themselves.
    parameters:
      encoded_token: (required) The `encoded_token` of the last step.
      otp: (required) The one-time pad of the attempt.
    data:
      token: (string) The root token.
    example: {encoded_token: <encoded_token>, otp: <one-time pad>}

objects:
  - name: rekey
    summary: The state of a rekey.
    fields:
      started: (boolean) Whether a rekey is under way.
      nonce: (string) The ID of the attempt.
      n: (integer) The number of new keys.
      t: (integer) Their threshold.
      required: (integer) The threshold of the present keys.
      progress: (integer) The number of present keys that were accepted.
      verification_required: (boolean) Whether the new keys must be sent back.
      verification_nonce: (string; optional) The ID of the verification, once it has begun.
      backup: (boolean) It is always false.
      pgp_fingerprints: (list of string or null) The fingerprints of `pgp_keys`, or null without any.
  - name: rekey_step
    summary: The response to a present key. Before the last one, it has the fields of a `rekey`.
    fields:
      nonce: (string) The ID of the attempt.
      complete: (boolean; optional) It is true with the new keys.
      keys: (list of string; optional) The new keys, in hexadecimal. Grove cannot show them again.
      keys_base64: (list of string; optional) The same keys in base64.
      verification_nonce: (string; optional) The ID of the verification, if one is required.
      "*": (any) The other fields of a `rekey`.
  - name: rekey_verification
    summary: The state of the verification of new keys.
    fields:
      started: (boolean) Whether the new keys wait for their verification.
      nonce: (string) The ID of the verification.
      n: (integer) The number of new keys.
      t: (integer) Their threshold.
      progress: (integer) The number of new keys that were accepted.
      complete: (boolean; optional) It is true once the new keys are active.
