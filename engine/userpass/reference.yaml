title: Password login method
intro: |
  The type `userpass` keeps its users in Grove, and needs no other system. Grove stores a bcrypt
  hash of each password.
parameters:
  username: (example amy) The name of the user. Grove converts it to lower case.
routes:
  - route: POST users/{username}
    summary: Creates or changes a user.
    parameters:
      password: The password, of at most 72 bytes. A new user needs it or `password_hash`.
      password_hash: A bcrypt hash with a cost of at most 14, instead of the password.
      adopt_password: Leaves the user without a password, until a login during a
        [migration](../migration.md#passwords-and-secret-ids) brings one that the old server accepts.
    example: {password: <password>, token_policies: [web], token_ttl: 8h}

  - route: GET users/{username}
    summary: Reads the settings of a user.
    echo: true

  - route: LIST users
    summary: Lists the users.

  - route: DELETE users/{username}
    summary: Deletes a user. The user's tokens stay valid until they expire, but cannot be renewed.

  - route: POST login/{username}
    summary: Exchanges a user's password for a token.
    description: The token's metadata has `username`.
    parameters:
      password: (required) The password.
    issues: auth
    errors:
      400: The password is wrong or the user is unknown. The response does not tell which.
      403: The user is [locked out](mounts.md#get-syslocked-users) after failed logins.
    example: {password: <password>}

  - route: POST users/{username}/password
    like: POST users/{username}
    summary: Changes only the password of a user. Existing tokens stay valid.
    parameters:
      password: The new password, of at most 72 bytes.
    example: {password: <new password>}

  - route: POST users/{username}/policies
    like: POST users/{username}
    summary: Changes only the policies of a user. Existing tokens keep theirs, but cannot be
      renewed.
    example: {token_policies: [web, reports]}
