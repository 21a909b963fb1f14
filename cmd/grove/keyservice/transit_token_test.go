package keyservice

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"
)

func TestRenewalOfTheTransitToken(t *testing.T) {
	t.Parallel()
	type answer struct {
		status int
		body   string
	}
	renewed := func(seconds int, warnings string) answer {
		return answer{200, fmt.Sprintf(`{"auth": {"renewable": true, "lease_duration": %d}, "warnings": [%s]}`, seconds, warnings)}
	}
	notRenewable, denied := answer{400, `{"errors": ["lease is not renewable"]}`}, answer{403, `{"errors": ["permission denied"]}`}
	for name, c := range map[string]struct {
		renewals []answer // the last one is judged
		ttl      int      // of a lookup
		due      time.Duration
		summary  string
	}{
		"periodic":                       {renewals: []answer{renewed(90, ""), renewed(90, "")}, due: 30 * time.Second},
		"after a refused first renewal":  {renewals: []answer{denied, renewed(90, "")}, due: 30 * time.Second},
		"dead":                           {renewals: []answer{renewed(90, ""), denied}, due: 9 * time.Second, summary: "status 403"},
		"near its maximum TTL":           {renewals: []answer{renewed(90, ""), renewed(60, `"capped"`)}, summary: "cannot be extended"},
		"not renewable, expires":         {renewals: []answer{notRenewable}, ttl: 3600, summary: "cannot be extended"},
		"not renewable, expires in 30 d": {renewals: []answer{notRenewable}, ttl: 30 * 86400, due: 240 * time.Hour},
		"never expires":                  {renewals: []answer{notRenewable}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			renewals := make(chan answer, 1)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				a := answer{200, fmt.Sprintf(`{"data": {"ciphertext": "vault:v1:a", "ttl": %d}}`, c.ttl)}
				if path.Base(r.URL.Path) == "renew-self" {
					a = <-renewals
				}
				w.WriteHeader(a.status)
				fmt.Fprint(w, a.body)
			}))
			defer server.Close()
			s := open(t, "transit", map[string]string{"address": server.URL, "token": "token\n", "mount_path": "transit", "key_name": "grove"})
			var due time.Duration
			var err error
			for _, a := range c.renewals {
				renewals <- a
				due, err = s.Maintain(t.Context())
			}
			if due != c.due || (err != nil) != (c.summary != "") || err != nil && !strings.Contains(Summarize(err), c.summary) {
				t.Errorf("got the next renewal after %v and %v, want %v and %q", due, err, c.due, c.summary)
			}
		})
	}
}
