title: Multi-factor authentication
summary: Require a passcode from an authenticator app at login.
intro: |
  A *method* describes time-based passcodes (TOTP). Each entity can have one *secret* for it, from
  which its authenticator app computes them. An *enforcement* selects the logins that need a
  passcode. The [guide](../mfa.md) shows how they work together.

  A client sends the passcode with the login in the header `X-Vault-MFA: METHOD:PASSCODE`. Without
  the header, the response has an `mfa_requirement` instead of a token, and `sys/mfa/validate`
  completes the login.
parameters:
  method_id: (required; example <method ID>) The ID of the method. In a body, its name works too.
  entity_id: (required) The ID of the entity.
  mfa_request_id: (required) The value from the response to the login. It is valid for five minutes.
  name: (example staff) The name of the enforcement.
routes:
  - route: POST identity/mfa/method/totp
    summary: Creates a TOTP method, or replaces the one with the same name.
    description: Omitted parameters get their defaults. Existing secrets keep the algorithm, digits,
      period and skew with which they were generated. There can be 64 methods.
    parameters:
      method_name: A unique name that clients can use instead of the ID, without colons and commas.
      issuer: (required) The name that authenticator apps show, without colons.
      period: (default 30) The time until the next passcode, at most a day.
      key_size: (default 20) The length of a key in bytes, from 10 to 128.
      qr_size: (default 200) The width of the QR code in pixels, at most 1,024. With 0, there is no
        image.
      algorithm: (default SHA1) One of `SHA1`, `SHA256` and `SHA512`.
      digits: (default 6) The length of a passcode, 6 or 8.
      skew: (default 1) With 1, the previous and the next passcode are valid too. With 0, they are
        not.
      max_validation_attempts: (default 5) The number of wrong passcodes in a row that locks an
        entity out, at most 1,000.
      enable_self_enrollment: Lets an entity that has no secret for any method get one during a
        login.
    data:
      method_id: (string) The ID of the method.
    example: {method_name: app, issuer: Example, qr_size: 0}

  - route: POST identity/mfa/method/totp/{method_id}
    summary: Replaces the settings of a TOTP method.
    description: Omitted parameters other than the name get their defaults.
    parameters:
      method_name: The new name.
      issuer: (required) The name that authenticator apps show, without colons.
      period: (default 30) As at the creation.
      key_size: (default 20) As at the creation.
      qr_size: (default 200) As at the creation.
      algorithm: (default SHA1) As at the creation.
      digits: (default 6) As at the creation.
      skew: (default 1) As at the creation.
      max_validation_attempts: (default 5) As at the creation.
      enable_self_enrollment: As at the creation.
    errors:
      404: No method has this ID.
    example: {issuer: Example, qr_size: 0, enable_self_enrollment: true}

  - route: GET identity/mfa/method/totp/{method_id}
    summary: Reads a TOTP method.
    data:
      +: mfa_method

  - route: GET identity/mfa/method/{method_id}
    like: GET identity/mfa/method/totp/{method_id}
    summary: Reads a method of any type. TOTP is the only one.

  - route: LIST identity/mfa/method/totp
    summary: Lists the TOTP methods.
    data:
      keys: (list of string) The IDs.
      key_info: (map of mfa_method) The methods, by ID.

  - route: LIST identity/mfa/method
    like: LIST identity/mfa/method/totp
    summary: Lists the methods of all types.

  - route: DELETE identity/mfa/method/totp/{method_id}
    summary: Deletes a TOTP method with the secrets of all entities.
    errors:
      400: An enforcement uses the method.

  - route: POST identity/mfa/method/totp/admin-generate
    summary: Generates the secret of an entity.
    description: If the entity has a secret for the method, it stays, and the response has only a
      warning.
    data:
      +: totp_key
    errors:
      400: The method or the entity does not exist.
    example: {method_id: <method ID>, entity_id: <entity ID>}

  - route: POST identity/mfa/method/totp/generate
    summary: Generates the secret of the calling token's entity.
    description: If the entity has a secret for the method, it stays, and the response has only a
      warning.
    data:
      +: totp_key
    errors:
      400: The method does not exist, or the token has no entity.
    example: {method_id: <method ID>}

  - route: GET identity/mfa/self
    summary: Shows for which methods the calling token's entity has a secret.
    data:
      entity_id: (string) The ID of the entity.
      methods: (list of own_mfa_method) All methods.
    errors:
      400: The token has no entity.

  - route: LIST identity/mfa/method/totp/{method_id}/entities
    summary: Lists the entities that have a secret for a method.
    parameters:
      after: Lists only the IDs that sort after this one.
      limit: (default 1000) The largest number of entities, at most 1,000.
      locked: Lists only the entities that are locked out.
    data:
      keys: (list of string) The IDs of the entities.
      key_info: (map of mfa_secret) Their secrets, without the keys.

  - route: POST identity/mfa/method/totp/admin-unlock
    summary: Ends the lockout of an entity, and forgets its wrong passcodes.
    example: {method_id: <method ID>, entity_id: <entity ID>}

  - route: POST identity/mfa/method/totp/admin-destroy
    summary: Destroys the secret of an entity, so that a new one can be generated.
    example: {method_id: <method ID>, entity_id: <entity ID>}

  - route: POST identity/mfa/login-enforcement/{name}
    summary: Creates an enforcement, or replaces the given lists of an existing one.
    description: A login needs a passcode if any of the last four lists selects it, and one of them
      must have an entry. A login must satisfy all that select it. Existing tokens are not affected.
    parameters:
      mfa_method_ids: (required) The IDs of the methods. A passcode of any one is enough.
      auth_method_accessors: Selects the logins at these mounts.
      auth_method_types: Selects the logins at all mounts of these types, including later ones.
      identity_group_ids: Selects the members of these groups and of their subgroups.
      identity_entity_ids: Selects these entities, and those into which they are merged.
    errors:
      400: A list names something that does not exist.
    example: {mfa_method_ids: [<method ID>], auth_method_types: [userpass]}

  - route: GET identity/mfa/login-enforcement/{name}
    summary: Reads an enforcement.
    data:
      +: login_enforcement

  - route: LIST identity/mfa/login-enforcement
    summary: Lists the enforcements.
    data:
      keys: (list of string) The names.
      key_info: (map of login_enforcement) The enforcements, by name.

  - route: DELETE identity/mfa/login-enforcement/{name}
    summary: Deletes an enforcement.

  - route: POST identity/mfa/method/totp/self-enroll
    summary: Returns a key with which a user who has no secret can complete a login.
    description: The key becomes the entity's secret when `sys/mfa/validate` accepts one of its
      passcodes for the same login. Until then nothing is stored, and a repetition returns the same
      key.
    data:
      +: totp_key
    errors:
      400: The login has expired, was completed, or does not ask for this method.
      403: The method does not allow self-enrollment, or the entity has a secret for any method.
    example: {mfa_request_id: <MFA request ID>, method_id: <method ID>}

  - route: POST sys/mfa/validate
    summary: Completes a login with passcodes, and issues its token.
    description: Any node can complete a login. After a wrong passcode, the client may try again.
    parameters:
      mfa_payload: (required) For the ID or name of each method, a list with its passcode as a
        string.
    issues: auth
    errors:
      400: The login has expired or was completed, or no enforcement applies to it any longer.
      403: A passcode is missing, wrong or used, or the entity is locked out. Or the user, its entity,
        the role or the mount has changed since the login began.
      429: The address has exceeded the rate limit of logins.
    example: {mfa_request_id: <MFA request ID>, mfa_payload: {app: [<passcode>]}}

objects:
  - name: mfa_requirement
    summary: The passcodes that a login still needs.
    fields:
      mfa_request_id: (string) Identifies the login at `sys/mfa/validate`. It has several hundred
        characters, and must be kept as secret as the password.
      mfa_constraints: (map of mfa_constraint) One entry for each enforcement, by its name.
        Of those that name only the method `all-teams`, the first stands for all.
  - name: mfa_constraint
    summary: The ways to satisfy one enforcement.
    fields:
      any: (list of mfa_choice) A passcode of any one of these methods is enough.
  - name: mfa_choice
    summary: A method, as a user who logs in sees it.
    fields:
      type: (string) It is always `totp`.
      id: (string) The ID of the method.
      name: (string; optional) Its name.
      uses_passcode: (boolean) It is always true.
      enrolled: (boolean) Whether the entity has a secret for the method.
      self_enrollment_enabled: (boolean; optional) It is true if the entity can get a secret during
        this login.
  - name: mfa_method
    summary: A TOTP method.
    fields:
      id: (string) The ID.
      name: (string) The name, or an empty text.
      type: (string) It is always `totp`.
      issuer: (string) The name that authenticator apps show.
      algorithm: (string) The hash function of new secrets.
      digits: (integer) The length of their passcodes.
      period: (seconds) The time until their next passcode.
      skew: (integer) The number of earlier and later passcodes that are valid too.
      key_size: (integer) The length of their keys in bytes.
      qr_size: (integer) The width of a QR code in pixels.
      max_validation_attempts: (integer) The number of wrong passcodes that locks an entity out.
      enable_self_enrollment: (boolean) Whether an entity without secrets can get one during a login.
      namespace_id: (string) The ID of the namespace, or `root`.
      namespace_path: (string) The path of the namespace, which is empty for the root namespace.
  - name: own_mfa_method
    summary: A method, with the state of the caller's secret.
    fields:
      id: (string) The ID of the method.
      name: (string) Its name, or an empty text.
      issuer: (string) The name that authenticator apps show.
      enrolled: (boolean) Whether the entity has a secret for it.
      creation_time: (time or null) The time at which the secret was stored.
      locked_until: (time or null) The end of a present lockout.
  - name: mfa_secret
    summary: The secret of an entity, without its key.
    fields:
      entity_id: (string) The ID of the entity.
      name: (string) The name of the entity.
      creation_time: (time) The time at which the secret was stored.
      locked_until: (time or null) The end of a present lockout.
  - name: totp_key
    summary: A new key for an authenticator app. Grove does not show it again.
    fields:
      url: (string) The `otpauth` URL, whose parameter `secret` is the key.
      barcode: (string) The URL as a QR code, a PNG image in base64. It is empty if `qr_size` is 0.
  - name: login_enforcement
    summary: A login enforcement.
    fields:
      id: (string) A random ID.
      name: (string) The name.
      mfa_method_ids: (list of string) The methods that satisfy it.
      auth_method_accessors: (list of string) The mounts whose logins it selects.
      auth_method_types: (list of string) The types of mounts whose logins it selects.
      identity_group_ids: (list of string) The groups whose members it selects.
      identity_entity_ids: (list of string) The entities that it selects.
      namespace_id: (string) The ID of the namespace, or `root`.
      namespace_path: (string) The path of the namespace, which is empty for the root namespace.
