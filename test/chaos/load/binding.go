package load

import (
	"context"
	"encoding/base64"
	"net/http"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// exchangedLifetime is the time for which an exchanged token certainly lives. Its TTL is an hour,
// of which a leap of the cluster's time may take a part.
const exchangedLifetime = 50*time.Minute - fault.MaxShift

// newClientCertificate returns the headers by which a load balancer reports a client with a new key.
func newClientCertificate() (http.Header, error) {
	const address = "192.0.2.1"
	c, err := selfSigned(address)
	if err != nil {
		return nil, err
	}
	return http.Header{
		"X-Forwarded-For": {address}, target.CertificateHeader: {base64.StdEncoding.EncodeToString(c.Certificate[0])},
	}, nil
}

func (a request) with(header http.Header) request {
	a.header = header
	return a
}

func exchangeOf(subject string) request {
	return post("sys/grove/oauth2/token", map[string]any{
		"grant_type": "urn:ietf:params:oauth:grant-type:token-exchange", "audience": "billing",
		"subject_token": subject, "subject_token_type": "urn:ietf:params:oauth:token-type:access_token",
	})
}

// bindTokens makes a bound token, exchanges it, and makes a child and a batch token from the result. It
// tries them on all nodes with and without their key. Half of the rounds then revoke the first token.
func (c *client) bindTokens(ctx context.Context) func() {
	holder, holderErr := newClientCertificate()
	thief, thiefErr := newClientCertificate()
	if holderErr != nil || thiefErr != nil {
		return nil
	}
	it := c.newItem(history.BoundTokens)
	create := func(creator string, body map[string]any) request {
		body["meta"], body["ttl"] = it.meta(), "2h"
		return request{method: "POST", path: "auth/token/create", token: creator, body: body}
	}
	var tokens []string
	obtain := func(k history.Kind, a request) bool {
		r := it.send(k, a.with(holder))
		tokens = append(tokens, r.token())
		return r.token() != ""
	}
	if !obtain(history.ManageItem, create(c.cfg.Root, map[string]any{"policies": "creator", "bind_certificate": true})) ||
		!obtain(history.ManageItem, exchangeOf(tokens[0])) ||
		!obtain(history.ManageItem, create(tokens[1], map[string]any{})) ||
		!obtain(history.IssueItem, create(tokens[2], map[string]any{"type": "batch"})) {
		it.discard(tokens[0])
		return nil
	}
	expiry := c.cfg.Clock.Now() + exchangedLifetime
	tryAll := func() {
		for _, token := range tokens {
			if c.cfg.Clock.Now() < expiry {
				it.try(history.UseItem, lookupSelf(token).with(holder))
			}
			it.tryEach(history.MisuseItem, func() request {
				return []request{
					lookupSelf(token), lookupSelf(token).with(thief), exchangeOf(token).with(thief),
					lookupSelf(token).with(http.Header{"X-Grove-Consistency": {"stale"}}),
				}[it.rand.IntN(4)]
			})
		}
	}
	tryAll()
	if it.rand.IntN(2) == 0 && it.insist(ctx, history.EndItem, "auth/token/revoke", map[string]any{"token": tokens[0]}) {
		tryAll()
	}
	return tryAll
}
