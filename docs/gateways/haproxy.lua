-- "http-request lua.grove GATEWAY" asks Grove about a request. It sets txn.grove_status and the
-- variables below, and copies Grove's X-Grove-* headers to the request. Needs HAProxy 2.6.

-- The variables for the headers of Grove's answer that the client receives.
local variables = {
  ["www-authenticate"] = "txn.grove_challenge",
  ["retry-after"] = "txn.grove_retry_after",
  ["x-ratelimit-limit"] = "txn.grove_rate_limit",
  ["x-ratelimit-remaining"] = "txn.grove_rate_remaining",
  ["x-ratelimit-reset"] = "txn.grove_rate_reset",
  ["x-budget-limit"] = "txn.grove_budget_limit",
  ["x-budget-remaining"] = "txn.grove_budget_remaining",
  ["x-budget-reset"] = "txn.grove_budget_reset",
}

-- Grove receives the client's headers, except those that describe its connection or its body.
local omitted = {
  ["connection"] = true, ["content-length"] = true, ["expect"] = true, ["host"] = true,
  ["keep-alive"] = true, ["te"] = true, ["transfer-encoding"] = true, ["upgrade"] = true,
}

-- A message has at most 101 headers (tune.http.maxhdr), and the HTTP client adds its own.
local max_headers = 90

core.register_action("grove", { "http-req" }, function(txn, gateway)
  local headers, count = {}, 0
  for name, values in pairs(txn.http:req_get_headers()) do
    if not omitted[name] then
      headers[name] = values
      count = count + #values + 1 -- the values are numbered from 0
    end
  end
  if count > max_headers then
    txn:set_var("txn.grove_status", 403)
    return
  end
  headers["x-original-method"] = { txn.sf:method() }
  headers["x-original-host"] = { txn.sf:req_fhdr("host") }
  headers["x-original-uri"] = { txn.sf:pathq() }
  headers["x-real-ip"] = { txn.sf:src() }
  headers["x-forwarded-for"] = { txn.sf:src() }
  headers["x-request-id"] = { txn.sf:uuid() }
  local certificate = txn.sf:ssl_c_der()
  headers["x-forwarded-tls-client-cert"] = certificate ~= "" and { txn.sc:base64(certificate) } or nil

  local answer = core.httpclient():get({
    url = "http://grove/v1/sys/grove/authorize/" .. gateway,
    dst = "unix@grove.sock",
    headers = headers,
    timeout = 30000,
  })
  for name, values in pairs(answer.headers or {}) do
    if variables[name] then
      txn:set_var(variables[name], values[0])
    elseif name:find("^x%-grove%-") then
      txn.http:req_set_header(name, values[0])
    end
  end
  txn:set_var("txn.grove_status", answer.status)
end, 1)
