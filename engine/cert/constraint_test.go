package cert

import (
	"crypto/x509"
	"fmt"
	"testing"

	"github.com/tokengrove/grove/engine/remote"
)

func TestEntriesOfATeamShareOneMatchBudget(t *testing.T) {
	var globs, names []string
	for i := range 2000 {
		globs, names = append(globs, fmt.Sprintf("*-%d.other.test", i)), append(names, fmt.Sprintf("a-%d.shop.test", i))
	}
	w := newTestMount(t, values{"allowed_dns_sans": globs})
	c := w.ca.Issue("bob", func(c *x509.Certificate) { c.DNSNames = names })
	w.Write("certs/web2", values{"certificate": w.ca.PEM(), "allowed_dns_sans": globs})
	w.wantLogin("", noMatch, c, nil)
	w.Outside = new(remote.Outside)
	w.wantLogin("", noMatch, c, values{"name": "web"})
	w.wantLogin("", "takes too long", c, nil)
}
