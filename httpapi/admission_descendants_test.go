package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// escapeCase restricts a token in a way that does not name the token itself.
type escapeCase struct {
	batchAt  string // the path at which a person's token creates it as a batch token; "" for a service child
	row      string // of the matrices, which must hold afterwards
	restrict func(s *matrixServer)
}

func lockParent(s *matrixServer) {
	parent := s.Post(rootID, "auth/token/lookup", obj{"token": s.parent}).Text("data.accessor")
	s.Post(rootID, "sys/grove/locks/theft", obj{"filter": fmt.Sprintf("accessor == %q", parent)}).Want(200)
}

// revokeMatches returns a revocation by filter that spares the parent.
func revokeMatches(filter string) func(*matrixServer) {
	return func(s *matrixServer) {
		s.Post(rootID, "sys/grove/tokens/revoke", obj{"filter": filter}).Want(200).Is("data.tokens", 0)
	}
}

var escapeCases = map[string]escapeCase{
	"child of a locked token":       {row: "locked", restrict: lockParent},
	"batch child of a locked token": {batchAt: "create", row: "batch, locked parent", restrict: lockParent},
	"batch child that a revocation matches": {
		batchAt: "create", row: "batch, dead parent", restrict: revokeMatches(`meta.job == "leaked"`),
	},
	"batch orphan that a revocation matches": {
		batchAt: "create-orphan", row: "batch, dead parent", restrict: revokeMatches(`meta.job == "leaked"`),
	},
	"batch child that a revocation spares": {
		batchAt: "create", row: "batch", restrict: revokeMatches(`meta.job == "other"`),
	},
	"batch child that was revoked while it was locked": {
		batchAt: "create", row: "batch, dead parent", restrict: func(s *matrixServer) {
			s.Post(rootID, "sys/grove/locks/job", obj{"filter": `meta.job == "leaked"`}).Want(200)
			revokeMatches("locked == true")(s)
			s.Delete(rootID, "sys/grove/locks/job").Want(204)
		},
	},
}

// TestNoDescendantOrBatchTokenEscapes: with the default settings, every route and every other entrance
// treats such a token like one that the lock or the revocation has named.
func TestNoDescendantOrBatchTokenEscapes(t *testing.T) {
	t.Parallel()
	routes, entrances := parseMatrix(routeMatrix), parseMatrix(entranceMatrix)
	for name, c := range escapeCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newMatrixServer(t, "valid")
			if c.batchAt != "" {
				body := obj{"type": "batch", "ttl": "30s", "no_default_policy": true, "meta": obj{"job": "leaked"}}
				s.token, s.accessor = s.Post(s.parent, "auth/token/"+c.batchAt, body).Want(200).Text("auth.client_token"), ""
			}
			s.Get(s.token, "auth/token/lookup-self").Want(200)
			c.restrict(s)
			s.enter("valid")

			for _, r := range s.routeRequests() {
				got := s.observe(func() *apitest.Response { return s.send(r) })
				if want := routes.expected(c.row, r, got.response.Status); got.status != want.status {
					t.Errorf("%s: got %s, want %s: %.100q", r.line, got.status, want.status, got.response.Raw)
				}
			}
			for column, cell := range entrances[c.row] {
				if column == "state" || cell == "." {
					continue
				}
				if got, want := otherEntrances[column](s), strings.Fields(cell)[0]; got.status != want {
					t.Errorf("%s: got %s, want %s: %.200q", column, got.status, want, got.response.Raw)
				}
			}
		})
	}
}
