title: LDAP login method
intro: |
  Grove checks a password by binding to the directory as the user, and then searches the user's
  groups. The token gets the policies of the configuration, those of the groups, and those of the
  user. Grove stores no password of a user, so tokens can be renewed only if Grove can search the
  directory without one, usually with `binddn`.
routes:
  - route: POST config
    summary: Chooses the directory, and the settings of the tokens.
    description: Use `ldaps://` or `starttls`, or passwords cross the network in clear. Filters can
      contain `{{.UserAttr}}`, `{{.Username}}` and `{{.UserDN}}`. If a server does not answer, Grove
      asks the next one.
    parameters:
      deny_null_bind: The value `false` has a warning and no effect. An empty password is always refused.
      use_token_groups: The value `true` is refused.
      use_pre111_group_cn_behavior: The value `true` is refused.
    example:
      url: ldaps://ldap.example.org
      certificate: <CA of the directory>
      binddn: cn=reader,dc=example,dc=org
      bindpass: <password of the search account>
      userdn: ou=people,dc=example,dc=org
      userattr: uid
      groupdn: ou=groups,dc=example,dc=org
      token_ttl: 8h

  - route: GET config
    summary: Reads the configuration.
    echo: true

  - route: POST groups/{name}
    summary: Assigns policies to the members of a group, and replaces the earlier ones.
    parameters:
      name: (example developers) The name of the group in the directory.
    example: {policies: [web]}

  - route: GET groups/{name}
    like: POST groups/{name}
    summary: Reads the policies of a group.
    echo: true

  - route: LIST groups
    summary: Lists the groups that have policies.

  - route: DELETE groups/{name}
    like: POST groups/{name}
    summary: Deletes the policies of a group. Existing tokens keep them, but cannot be renewed.

  - route: POST users/{name}
    summary: Assigns further policies and groups to a user, and replaces the earlier ones.
    description: A user of the directory can log in without such an entry.
    parameters:
      name: (example amy) The login name of the user.
    example: {groups: [developers]}

  - route: GET users/{name}
    like: POST users/{name}
    summary: Reads the further policies and groups of a user.
    data:
      policies: (list of string or null) The further policies.
      groups: (string) The further groups, separated by commas.

  - route: LIST users
    summary: Lists the users that have further policies or groups.

  - route: DELETE users/{name}
    like: POST users/{name}
    summary: Deletes the further policies and groups of a user, who can still log in.

  - route: POST login/{username}
    summary: Exchanges a user's password in the directory for a token.
    parameters:
      username: (example amy) The login name of the user.
      password: (required) The password.
    issues: auth
    errors:
      400: The password is wrong, or the user is unknown or ambiguous. The response does not tell
        which.
      403: The user is [locked out](mounts.md#get-syslocked-users) after failed logins.
      503: No server of the directory has answered in time.
    example: {password: <password>}
