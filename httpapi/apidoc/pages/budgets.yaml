title: Token budgets
summary: Read and change the budget of a tree of tokens.
intro: |
  A *budget* limits the requests and the living tokens of a token together with all tokens that it
  creates. `auth/token/create` and token roles open budgets, and a budget ends with its last token.
  The [guide](../budgets.md) explains what a request costs.
parameters:
  id: (example <budget ID>) The ID of the budget, from a lookup of one of its tokens.
routes:
  - route: GET sys/grove/budgets/self
    summary: Reads the budget of the calling token.
    description: The request is free, and works while the budget is empty.
    permission: It needs no policy.
    data:
      +: token_budget
      warn_percent: (integer; optional) The share of the requests that causes a warning.
      kept_periods: (integer; optional) The number of closed periods that stay readable.
      periods: (list of budget_period; optional) The closed periods with requests, the oldest first.
    errors:
      404: The token has no budget.

  - route: GET sys/grove/budgets/{id}
    summary: Reads a budget.
    data:
      +: token_budget
      warn_percent: (integer; optional) The share of the requests that causes a warning.
      kept_periods: (integer; optional) The number of closed periods that stay readable.
      periods: (list of budget_period; optional) The closed periods with requests, the oldest first.
    errors:
      404: No budget has this ID.

  - route: POST sys/grove/budgets/{id}
    summary: Changes the limits of a budget.
    description: Omitted limits keep their values, and unknown parameters are refused. A lower limit
      ends no token. The caller must not be in the budget itself. The budget of a
      [customer](customers.md) is refused, because its plan has the limits.
    parameters:
      requests: The number of requests. 0 removes this limit.
      refill: One of `never`, `hour`, `day` and `month`. The requests that were spent stay spent until
        the first refill.
      tokens: The number of living tokens. 0 removes this limit.
      warn_percent: The share of the requests that causes a [warning](../budgets.md#warnings-and-closed-periods).
        0 turns that off.
      kept_periods: The number of closed periods that stay readable, at most 100.
      erase_periods: Permits a `kept_periods` that erases the oldest closed periods. Without it, that is refused.
      reset: Forgets the requests that were spent.
    errors:
      404: No budget has this ID.
    example: {requests: 20000}
objects:
  - name: token_budget
    summary: The budget of a tree of tokens. The fields of a limit that it lacks are absent.
    fields:
      id: (string) The ID of the budget.
      requests: (integer; optional) The number of requests.
      requests_left: (integer; optional) The requests that remain.
      refill: (string; optional) One of `hour`, `day` and `month`.
      refill_time: (time; optional) The time of the next refill.
      tokens: (integer; optional) The number of living tokens.
      tokens_left: (integer; optional) The number of further tokens that can be created.
      parent: (object; optional) The enclosing budget, with the same fields. Its limits apply too.
      customer: (string; optional) The [customer](customers.md) whose budget this is. Lookups of tokens
        omit it.
      plan: (string; optional) The plan of that customer.
  - name: budget_period
    summary: A closed period of a budget.
    fields:
      end: (time) The start of the next period.
      requests: (integer) The requests that were spent in it, including those before a reset.
