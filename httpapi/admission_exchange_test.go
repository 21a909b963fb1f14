package httpapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

// exchangeMatrix states what a token exchange does with its subject and its actor. Its rows are the
// gates that routeMatrix names for the states, and its cells are those of the token's own subrequest.
const exchangeMatrix = `
gate     | subject    | actor
-        | ok UB H t  | ok UB H t
token    | 400 - A n  | 400 - A n
address  | 400 - A t  | 400 - A t
binding  | 400 - A t  | 400 - A t
audience | 400 - A t  | 400 - A t
entity   | 400 - A t  | 400 - A t
lock     | 400 - A t  | 400 - A t
clock    | 503 - A t  | 503 - A t
policy   | 400 UB H t | ok UB H t
rate     | 429 - - t  | 429 - - t
budget   | 429 - H t  | 429 - H t
`

// checkExchange sends the token as the subject of an exchange, and as its actor.
func (s *matrixServer) checkExchange(t *testing.T, state string) {
	const tokenType = "urn:ietf:params:oauth:token-type:access_token"
	if s.token == "" {
		return // the request would be malformed
	}
	for column, fields := range map[string]obj{
		"subject": {"subject_token": s.token},
		// No method serves this JWT, so the actor's subrequest is the only one.
		"actor": {"actor_token": s.token, "actor_token_type": tokenType, "subject_token": "eyJ.e30.", "mount": "none"},
	} {
		fields["grant_type"], fields["subject_token_type"] = "urn:ietf:params:oauth:grant-type:token-exchange", tokenType
		want := parseOutcome(parseMatrix(exchangeMatrix)[parseMatrix(routeMatrix)[state]["gate"]][column])
		if s.accessor == "" { // a batch token has no uses
			want.charge = strings.TrimPrefix(want.charge, "U")
		}
		clear(s.remaining)
		var records []auditRecord
		got := s.observe(func() *apitest.Response {
			defer func() { records = s.newRecords() }()
			return s.Post("", request.OAuthTokenPath, fields)
		})
		if len(records) == 4 { // the second pair is that of the exchange
			got.audit = describeRecords(records[:2], got)
		}
		if got.outcome != want {
			t.Errorf("%s of an exchange: got %v, want %v: %.200q", column, got.outcome, want, got.response.Raw)
		}
	}
}
