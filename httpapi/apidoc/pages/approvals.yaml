title: Offers and approvals
summary: Offer policies for a limited time, ask for them, approve, and collect the token.
intro: |
  An *offer* names policies that a person can get after one or two others have approved. The
  [guide](../approvals.md) sets one up. Only a person's own login asks or approves. A rule must
  spell out `sys/grove/access/offers`, `sys/grove/access/request/` or `sys/grove/access/approve/`, because no
  wildcard above these paths grants them.

  These routes refuse unknown parameters. The ID of a request is no credential.
parameters:
  name: (example prod-db) The name of the offer, with lower-case letters, digits, dots, hyphens and underscores.
  id: (example <request ID>) The ID of the request.
routes:
  - route: POST sys/grove/access/offers/{name}
    summary: Creates or changes an offer.
    description: Omitted parameters keep their values. A change ends the open requests for the offer, but
      no collected token. The right to write an offer amounts to root. The warnings repeat the `risks`.
    parameters:
      policies: (required) The policies that a collected token has besides those of its login. `root` is refused.
      max_ttl: (required) The longest life of such a token.
      approvals: (default 1) The number of people who must approve, 1 or 2.
      description: A text for requesters and approvers, in at most 4096 bytes.
    data:
      +: offer
    errors:
      403: The caller is a collected token.
    example: {policies: [web], max_ttl: 1h, description: The production database}

  - route: GET sys/grove/access/offers/{name}
    summary: Reads an offer.
    data:
      +: offer
    errors:
      404: No offer has this name.

  - route: LIST sys/grove/access/offers
    summary: Lists the names of the offers.

  - route: DELETE sys/grove/access/offers/{name}
    summary: Deletes an offer, and ends its open requests.
    description: Its collected tokens stay until their end. Revoke the prefix `sys/grove/access/request/NAME`
      to end them at once.

  - route: POST sys/grove/access/request/{name}
    summary: Asks for an offer.
    description: The request lasts a day. It ends earlier with the caller's login, or with a change of an
      offered policy.
    parameters:
      reason: (required) Why you need the access, in at most 512 bytes. Approvers, notices and audit records
        have it in clear.
      ttl: The life of the token from its collection on. The default and the limit are the offer's `max_ttl`.
    data:
      +: access_request
    errors:
      400: The caller's entity has eight open requests.
      403: The caller is not a person's own login.
      404: No offer has this name.
    example: {reason: Repair order 4711, ttl: 30m}

  - route: GET sys/grove/access/requests
    summary: Lists the requests and the offers that concern the caller.
    data:
      own: (list of access_request) The open requests of the caller's entity, the oldest first.
      to_approve: (list of access_request) The pending requests of others that the caller's policies let it approve.
      offers: (list of offer) The offers that the caller's policies let it ask for.

  - route: GET sys/grove/access/requests/{id}
    summary: Reads a request, or waits for its decision.
    description: For a while, the requester can also read a denied or withdrawn request. It then has only its
      `id`, `offer`, `state`, `requester` and `denial`.
    permission: The caller must have the requester's entity and the right to ask, or the right to approve.
    parameters:
      wait: Delays the response for at most this time while the request is pending. The limit is one minute.
    data:
      +: access_request
    errors:
      404: The request has ended, or the caller may not see it.

  - route: POST sys/grove/access/approve/{name}
    summary: Approves or denies a request for an offer.
    description: An approval counts while the approver's login lives, is not suspended, and may approve. A
      denial ends the request.
    parameters:
      id: (required) The ID of the request.
      deny: Denies the request instead.
      reason: The reason for a denial, in at most 512 bytes.
    data:
      +: access_request
    errors:
      403: The caller is the requester, or not a person's own login.
      404: The offer has no open request with this ID.
    example: {id: <request ID>}

  - route: POST sys/grove/access/requests/{id}/collect
    summary: Spends an approved request, and issues its token.
    description: The token is a child of the login, with its policies and those of the offer. It cannot be
      renewed or create tokens, and no lease of it passes its end. With an `Idempotency-Key`, a repeat returns
      the same token.
    permission: The caller must be the login that asked. It must still have the right to ask, and each
      approver the right to approve.
    issues: auth
    errors:
      400: The request lacks approvals.
      404: The request has ended, or was collected.

  - route: DELETE sys/grove/access/requests/{id}
    summary: Withdraws a request.
    permission: The caller must have the requester's entity, and be allowed to read the request.
    errors:
      404: The request has ended, or the caller may not see it.
objects:
  - name: offer
    summary: Policies that a person can get for a limited time.
    fields:
      name: (string) The name of the offer.
      description: (string) Its description.
      policies: (list of string) The policies that it adds to those of the login.
      max_ttl: (seconds) The longest life of a collected token.
      approvals: (integer) The number of people who must approve.
      risks: (list of string) The rules of the policies that can amount to root, or that yield or change
        something that outlasts the token, also in the namespaces below. It is empty in the list of requests.
  - name: access_request
    summary: A request for an offer, as the caller sees it.
    fields:
      id: (string) The ID of the request.
      offer: (string) The name of the offer.
      description: (string) The description of the offer.
      policies: (list of string) The policies of the offer.
      reason: (string) The requester's reason.
      ttl: (seconds) The life of the token.
      state: (string) One of `pending`, `approved` and `denied`.
      requester: (access_party) The person who has asked.
      creation_time: (time) The time of the request.
      expire_time: (time) The end of the request.
      approvals_required: (integer) The number of people who must approve.
      approvals: (list of access_party) The approvals that count now.
      denial: (access_party; optional) The person who has denied or withdrawn the request.
      risks: (list of string) The `risks` of the offer. It is empty for the requester.
      can_approve: (boolean) Whether the caller can add an approval.
      can_collect: (boolean) Whether the caller is the login that asked, which alone collects the token after the approval.
  - name: access_party
    summary: A person who has asked, approved or denied.
    fields:
      entity_id: (string) The ID of the entity.
      entity_name: (string) Its name.
      name: (string) The display name of the login.
      label: (string) The person's [name in lists](../ui.md#names).
      time: (time) The time of the step.
      reason: (string; optional) The reason for a denial.
