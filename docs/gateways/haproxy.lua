-- "http-request lua.grove GATEWAY" asks Grove about a request. It sets txn.grove_status and
-- txn.grove_challenge, and copies Grove's X-Grove-* headers to the request. Needs HAProxy 2.6.

-- Grove receives only these of the client's headers. They must cover the gateway's token_from.
local passed_headers = {
  "authorization", "cookie", "x-vault-token",
  "x-http-method-override", "x-http-method", "x-method-override", -- Grove refuses these
}

core.register_action("grove", { "http-req" }, function(txn, gateway)
  local headers = {
    ["x-original-method"] = { txn.sf:method() },
    ["x-original-host"] = { txn.sf:req_fhdr("host") },
    ["x-original-uri"] = { txn.sf:pathq() },
    ["x-real-ip"] = { txn.sf:src() },
    ["x-request-id"] = { txn.sf:uuid() },
  }
  local received = txn.http:req_get_headers()
  for _, name in ipairs(passed_headers) do
    headers[name] = received[name]
  end

  local answer = core.httpclient():get({
    url = "http://grove/v1/sys/grove/authorize/" .. gateway,
    dst = "unix@grove.sock",
    headers = headers,
    timeout = 30000,
  })
  for name, values in pairs(answer.headers or {}) do
    if name == "www-authenticate" then
      txn:set_var("txn.grove_challenge", values[0])
    elseif name:find("^x%-grove%-") then
      txn.http:req_set_header(name, values[0])
    end
  end
  txn:set_var("txn.grove_status", answer.status)
end, 1)
