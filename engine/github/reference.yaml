title: GitHub login method
intro: |
  A user sends a personal access token with the scope `read:org`. Grove asks GitHub who the user is,
  and admits the members of one organization. Mappings give further policies to teams and to single
  users. Every service that holds such an access token of a member can log in as that member.
routes:
  - route: POST config
    summary: Chooses the organization whose members can log in, and the settings of their tokens.
    example: {organization: acme, base_url: "https://github.example.com/api/v3", token_ttl: 8h}

  - route: GET config
    summary: Reads the configuration.
    echo: true

  - route: POST map/teams/{key}
    summary: Assigns policies to a GitHub team, and replaces the earlier ones.
    parameters:
      key: (example sre) The name or the slug of the team, in any letter case. The name `default`
        applies to all members.
    example: {value: [web]}

  - route: GET map/teams/{key}
    like: POST map/teams/{key}
    summary: Reads the policies of a team.
    response: For an unknown team, the status is 200 too, and `data` is null.
    data:
      key: (string) The name of the team.
      value: (string; optional) The policies, separated by commas. It is absent if the write had none.

  - route: LIST map/teams
    summary: Lists the teams that have policies.

  - route: GET map/teams
    summary: Lists the teams that have policies, as `LIST` does.
    data:
      keys: (list of string) The names.

  - route: DELETE map/teams/{key}
    like: POST map/teams/{key}
    summary: Deletes the policies of a team. Existing tokens keep them, but cannot be renewed.

  - route: POST map/users/{key}
    summary: Assigns policies to a GitHub user, and replaces the earlier ones.
    parameters:
      key: (example amy) The login name of the user, in any letter case. The name `default` applies
        to all members.
    example: {value: [web]}

  - route: GET map/users/{key}
    like: POST map/users/{key}
    summary: Reads the policies of a user.
    response: For an unknown user, the status is 200 too, and `data` is null.
    data:
      key: (string) The name of the user.
      value: (string; optional) The policies, separated by commas. It is absent if the write had none.

  - route: LIST map/users
    summary: Lists the users that have policies.

  - route: GET map/users
    summary: Lists the users that have policies, as `LIST` does.
    data:
      keys: (list of string) The names.

  - route: DELETE map/users/{key}
    like: POST map/users/{key}
    summary: Deletes the policies of a user. Existing tokens keep them, but cannot be renewed.

  - route: POST login
    summary: Exchanges a GitHub access token for a token.
    description: The token's metadata has `username` and `org`. Grove keeps the access token
      encrypted, and asks GitHub again at each renewal.
    parameters:
      token: (required) The personal access token.
    issues: auth
    errors:
      403: GitHub refuses the access token, or its user is not a member of the organization.
      503: GitHub is unreachable, or its rate limit is reached.
    example: {token: <GitHub access token>}
