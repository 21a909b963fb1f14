title: Customers and plans
summary: Give all keys of a customer one budget and one rate, and read the usage of a month.
intro: |
  A *plan* sets limits, and a *customer* is a named budget on a plan. A token role with `key_plan`
  puts each key into the budget of its customer. The [guide](../customers.md) takes a shop from its
  first plan to its invoices. The token of a customer can change neither plans nor customers.
routes:
  - route: POST sys/grove/plans/{name}
    summary: Creates a plan, or changes it for all its customers.
    description: Omitted limits keep their values, and a limit of 0 is none. Unknown and empty
      parameters are refused. Lower limits end no key.
    parameters:
      name: (example pro) The name of the plan, with up to 64 lower-case letters, digits, dots, hyphens
        and underscores.
      requests: (default 0) The requests of each customer in a month of the UTC calendar. They are
        counted without a limit, too.
      max_keys: (default 0) The living keys of each customer, including the tokens that they create.
      rate: (default 0) The requests of each customer in `rate_interval`.
      rate_interval: (default 1s) The interval of the rate, at most 24 hours.
      warn_percent: (default 80) The share of `requests` that causes the event `budget.low`. With 0,
        there is no such event.
      max_cost: (default 1) The largest `cost` of one check. The holder of a key can state it too, if it
        reaches Grove's API.
      customers: It is ignored, so that a client can write back the plan that it has read.
    example: {requests: 100000, max_keys: 5, rate: 20}

  - route: GET sys/grove/plans/{name}
    like: POST sys/grove/plans/{name}
    summary: Reads a plan.
    data:
      +: plan
    errors:
      404: No plan has this name.

  - route: GET sys/grove/plans
    summary: Lists all plans.
    data:
      plans: (list of plan) The plans, sorted by name.

  - route: DELETE sys/grove/plans/{name}
    summary: Deletes a plan.
    parameters:
      name: (example trial) The name of the plan.
    errors:
      400: A customer or a token role has the plan.

  - route: POST sys/grove/customers/{name}
    summary: Creates a customer, or changes its plan.
    description: Its keys and the requests of the running month stay as they are.
    parameters:
      name: (example initech) The [name](../customers.md#names) of the customer.
      plan: (required) The name of its plan.
    errors:
      400: Another customer has the same name in other letter case or with compatible characters.
    example: {plan: pro}

  - route: GET sys/grove/customers/{name}
    like: POST sys/grove/customers/{name}
    summary: Reads a customer with its months.
    data:
      +: customer
      months: (list of customer_month) Up to 24 closed months and the running one, the oldest first.
    errors:
      404: No customer has this name.

  - route: GET sys/grove/customers
    summary: Lists one page of the customers that match all given parameters.
    description: An unknown or empty parameter is refused.
    parameters:
      search: A part of the name, in any letter case.
      plan: The name of a plan.
      exhausted: Selects only the customers without requests left, or with `false` only the others.
      min_used_percent: Selects the customers that have used at least this share of their requests.
      sort: (default name) One of `name`, `-used` and `-used_percent`.
      limit: (default 100) The size of the page, at most 1,000. With 0, the matches are only counted.
      after: The `next` of the previous page.
    data:
      customers: (list of customer) The customers.
      count: (integer) The number of matches on all pages.
      next: (string) The value of `after` for the next page, or an empty text on the last one.
      totals: (customer_totals) The numbers of all customers, whatever the parameters select.
    example: {plan: pro, sort: -used_percent}

  - route: POST sys/grove/customer-keys
    summary: Adds an existing key to a customer.
    description: The key and its descendants then spend the budget of the customer, and have its name in
      their metadata. They [cannot leave it again](../customers.md#add-existing-keys). A repeat changes nothing.
    parameters:
      accessor: (required) The accessor of the key.
      customer: The name of the customer.
      trust_metadata: Without `customer`, takes the name from the metadata of a role's key. It is refused if the
        keys of that role may be able to use the role themselves.
      plan: The plan of a customer that does not exist yet. Without it, such a customer is refused.
    data:
      customer: (string) The name of the customer.
      tokens: (integer) The number of tokens that have joined. It is 0 for a key that the customer had already.
    errors:
      400: The key has another customer, shares a budget with tokens outside of its tree, or exceeds `max_keys`.
      404: No living token has this accessor.
    example: {accessor: <accessor of an earlier key>, customer: globex, plan: pro}

  - route: GET sys/grove/customer-usage
    summary: Reads the requests of all customers in one month.
    description: It lists every customer that existed in the month, also those without requests.
    parameters:
      month: (default current) One of `current` and `previous`, or one of the last 24 months in the form
        `2027-01`.
      format: (default json) With `csv`, the response is a file with the columns `customer`, `plan`,
        `month`, `requests` and `closed`.
    content: [text/csv]
    data:
      month: (string) The month of the UTC calendar.
      closed: (boolean) Whether the month is over, so that its figures are final.
      requests: (integer) The requests of all customers.
      customers: (list of customer_requests) The customers, sorted by name.
    example: {month: current}

  - route: DELETE sys/grove/customers/{name}
    summary: Deletes a customer without keys.
    parameters:
      name: (example initech) The name of the customer.
      erase_usage: Also deletes a customer with recorded requests, which are then missing from all months.
    errors:
      400: The customer has keys, or it has recorded requests and `erase_usage` is not set.
objects:
  - name: plan
    summary: The limits of each customer on a plan. A limit of 0 is none.
    fields:
      name: (string) The name of the plan.
      requests: (integer) The requests in a month.
      max_keys: (integer) The number of living keys.
      rate: (integer) The requests in `rate_interval`.
      rate_interval: (seconds) The interval of the rate.
      warn_percent: (integer) The share of the requests from which a budget is low.
      max_cost: (integer) The largest cost of one check.
      customers: (integer) The number of customers on the plan.
  - name: customer_totals
    summary: The numbers of all customers.
    fields:
      all: (integer) All customers.
      near_limit: (integer) Those that have used at least 80 percent of their requests.
      exhausted: (integer) Those without requests left.
  - name: customer
    summary: A customer in the running month.
    fields:
      name: (string) The name of the customer.
      plan: (string) The name of its plan.
      budget_id: (string) The ID of its [budget](budgets.md).
      created: (time) The time of its creation.
      requests: (integer) The requests that its plan allows, or 0 for no limit.
      used: (integer) The requests that it has made.
      used_percent: (integer) Their share of the limit, rounded down. It is 0 without a limit, and may
        exceed 100 after a change to a smaller plan.
      exhausted: (boolean) Whether it has no request left.
      low: (boolean) Whether it has reached the `warn_percent` of its plan.
      refill_time: (time) The start of the next month.
      keys: (integer) The number of its keys and of the tokens that they have created.
      max_keys: (integer) The limit of that number, or 0 for none.
  - name: customer_month
    summary: One month of a customer.
    fields:
      month: (string) The month, such as `2027-01`.
      plan: (string) The last plan that the customer had in it.
      requests: (integer) The requests that it has made.
  - name: customer_requests
    summary: One customer in the usage of a month.
    fields:
      name: (string) The name of the customer.
      plan: (string) The last plan that it had in the month.
      requests: (integer) The requests that it has made.
