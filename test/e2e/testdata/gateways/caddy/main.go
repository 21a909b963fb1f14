// Command caddy is the Caddy server with only the modules of docs/gateways/Caddyfile. It is in a
// separate Go module, so that Grove does not depend on Caddy's libraries.
package main

import (
	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy/forwardauth"
)

func main() { caddycmd.Main() }
