package gatewayapi

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var errMistypedKey = apierror.New(http.StatusUnauthorized, "invalid token: "+request.MistypedKey)

// HasMistypedKey reports whether the checksum of the key under test is wrong. It needs no read
// barrier.
func (c *Check) HasMistypedKey() bool {
	id := c.rq.Input.Token
	if c.FromGateway() {
		g, _ := c.gateways.get(c.rq.Scope(), c.gatewayName) // Decide reports the errors
		if g == nil {
			return false
		}
		r := c.rq.Input.HTTP
		_, query, _ := strings.Cut(r.Header.Get(g.URIHeader), "?")
		id, _ = g.findToken(r, query)
	}
	return c.rq.KeyResolver().IsMistyped(id)
}

// RefuseMistypedKey takes the place of Decide after HasMistypedKey. It reads the questions for the
// audit record.
func (c *Check) RefuseMistypedKey(rate request.RateCounter) error {
	err := c.applyGateway()
	if c.rq.Auth.ReportedClient = c.client; err != nil {
		return c.refuseRequest(rate, err)
	}
	c.rq.Node.KeyCounts.Mistyped.Add(1)
	return c.rq.Gatekeeper().RefuseWithoutToken(rate, errMistypedKey)
}
