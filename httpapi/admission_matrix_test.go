package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/plugintest"
)

// The matrices state what each entrance does with a token in each state. A cell has four parts:
//
//	status  that of the refusal, or "ok" if the request is admitted, whatever its handler answers
//	charge  U for a use, B for a unit of the budget
//	rate    the count of the rate limit quota: H is the holder's, A that of the client's address
//	audit   the two records name the token (t), or nobody (n)
//
// A dash means none. "=" repeats the cell of a valid token, and "." marks a case that cannot arise.
// Where an entrance answers a question about the token, the status is "ok" or "no".

// routeMatrix holds for every route of the route table and of the mounts; see columnOf.
const routeMatrix = `
state                | gate     | caller     | oauth      | optional  | schema    | public   | status
valid                | -        | ok UB H t  | ok UB H t  | ok - H t  | ok - H -  | ok - A n | ok - A -
previous key         | -        | =          | =          | =         | =         | =        | =
batch                | -        | ok B H t   | ok B H t   | =         | =         | =        | =
missing              | token    | 403 - A n  | 401 - A n  | ok - A n  | ok - A -  | =        | =
unknown              | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
ticket               | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
expired              | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
revoked              | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
parent revoked       | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
batch, dead parent   | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
used up              | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
replaced key         | token    | 403 - A n  | 401 - A n  | 403 - A n | 403 - A - | =        | =
wrong address        | address  | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
bound                | -        | =          | =          | =         | =         | =        | =
bound, other key     | binding  | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
batch, bound, no key | binding  | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
audience             | -        | =          | =          | =         | =         | =        | =
other audience       | -        | =          | =          | =         | =         | =        | =
audience not named   | -        | =          | =          | =         | =         | =        | =
sign-in              | audience | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
consent              | audience | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
consent, elsewhere   | audience | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
consent, withdrawn   | audience | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
entity disabled      | entity   | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
entity deleted       | entity   | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
locked               | lock     | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
locked by holder     | lock     | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
contained            | lock     | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
batch, locked parent | lock     | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
batch, contained     | lock     | 403 - A t  | 401 - A t  | 403 - A t | 403 - A - | =        | =
in doubt             | clock    | 503 - A t  | 503 - A t  | 503 - A t | 503 - A - | =        | =
policy withdrawn     | policy   | 403 UB H t | 401 UB H t | =         | =         | =        | =
narrowed             | policy   | 403 UB H t | 401 UB H t | =         | =         | =        | =
over rate            | rate     | 429 - - t  | 429 - - t  | 429 - - t | 429 - - t | =        | =
empty budget         | budget   | 429 - H t  | 429 - H t  | 429 - H t | 429 - H - | =        | =
key of a customer    | -        | =          | =          | =         | =         | =        | =
customer over rate   | rate     | 429 - - t  | 429 - - t  | 429 - - t | 429 - - t | =        | =
customer exhausted   | budget   | 429 - H t  | 429 - H t  | 429 - H t | 429 - H - | =        | =
`

// entranceMatrix holds for the entrances that are not one route each; see otherEntrances. No
// request and no gateway has the field "charge". The last six columns ask about the token, so that their
// rates and records are those of another caller. "rights" and "by accessor" are sys/capabilities.
const entranceMatrix = `
state                | check     | gateway   | envoy     | large body | repeat    | page      | introspect | signed    | explain   | why       | rights    | by accessor
valid                | ok UB H t | ok UB H t | ok UB H t | ok UB H t  | ok - - t  | ok - - -  | ok UB - -  | ok - - -  | ok - - -  | ok - - -  | ok - - -  | ok - - -
previous key         | =         | =         | =         | =          | =         | =         | =          | =         | =         | =         | =         | =
batch                | ok B H t  | ok B H t  | ok B H t  | ok B H t   | 400 - - n | =         | ok B - -   | .         | =         | .         | =         | .
missing              | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | 400 - - -  | .         | .         | .         | 400 - - - | .
unknown              | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | no - - -   | .         | 400 - - - | .         | 400 - - - | .
ticket               | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | no - - -   | .         | 400 - - - | 404 - - - | 400 - - - | no - - -
expired              | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | no - - -   | no - - -  | 400 - - - | 404 - - - | 400 - - - | 400 - - -
revoked              | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | no - - -   | no - - -  | 400 - - - | 404 - - - | 400 - - - | 400 - - -
parent revoked       | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | no - - -   | no - - -  | 400 - - - | 404 - - - | 400 - - - | 400 - - -
batch, dead parent   | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 400 - - n | 403 - - - | no - - -   | .         | 400 - - - | .         | 400 - - - | .
used up              | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | =         | 403 - - - | no - - -   | no - - -  | 400 - - - | 404 - - - | 400 - - - | 400 - - -
replaced key         | 401 - A n | 401 - A n | 401 - A n | 403 - A n  | 403 - A n | 403 - - - | no - - -   | =         | 400 - - - | =         | 400 - - - | =
wrong address        | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | =         | =         | =         | =         | =
bound                | =         | =         | =         | =          | =         | =         | =          | =         | =         | =         | =         | =
bound, other key     | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | no - - -  | =         | =         | =         | =
batch, bound, no key | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 400 - - n | 403 - - - | no - - -   | .         | =         | .         | =         | .
audience             | =         | =         | =         | =          | =         | =         | =          | =         | =         | =         | =         | =
other audience       | 401 - A t | 401 - A t | 401 - A t | =          | =         | =         | no - - -   | no - - -  | =         | =         | =         | =
audience not named   | 401 - A t | 401 - A t | 401 - A t | =          | =         | =         | no - - -   | no - - -  | =         | =         | =         | =
sign-in              | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | .         | no - - -  | 404 - - - | no - - -  | no - - -
consent              | ok - H t  | ok - H t  | ok - H t  | 403 - A t  | 403 - A t | 403 - - - | ok - - -   | .         | no - - -  | 404 - - - | no - - -  | no - - -
consent, elsewhere   | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | .         | no - - -  | 404 - - - | no - - -  | no - - -
consent, withdrawn   | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | .         | no - - -  | 404 - - - | no - - -  | no - - -
entity disabled      | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
entity deleted       | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
locked               | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
locked by holder     | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
contained            | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 403 - A t | 403 - - - | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
batch, locked parent | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 400 - - n | 403 - - - | no - - -   | .         | no - - -  | .         | no - - -  | .
batch, contained     | 401 - A t | 401 - A t | 401 - A t | 403 - A t  | 400 - - n | 403 - - - | no - - -   | .         | no - - -  | .         | no - - -  | .
in doubt             | 503 - A t | 503 - A t | 503 - A t | 503 - A t  | 503 - A t | 503 - - - | 503 - - -  | 503 - - - | no - - -  | no - - -  | 503 - - - | 503 - - -
policy withdrawn     | 403 - H t | 403 - H t | 403 - H t | 403 - H t  | =         | =         | =          | =         | no - - -  | no - - -  | no - - -  | no - - -
narrowed             | 403 - H t | 403 - H t | 403 - H t | 403 - H t  | .         | =         | =          | .         | no - - -  | no - - -  | no - - -  | no - - -
over rate            | 429 - - t | 429 - - t | 429 - - t | 429 - - t  | =         | =         | =          | =         | no - - -  | no - - -  | =         | =
empty budget         | 429 - H t | 429 - H t | 429 - H t | 429 - H t  | =         | =         | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
key of a customer    | =         | =         | =         | =          | =         | =         | =          | =         | =         | =         | =         | =
customer over rate   | 429 - - t | 429 - - t | 429 - - t | 429 - - t  | =         | =         | =          | =         | no - - -  | no - - -  | =         | =
customer exhausted   | 429 - H t | 429 - H t | 429 - H t | 429 - H t  | =         | =         | no - - -   | no - - -  | no - - -  | no - - -  | no - - -  | no - - -
`

// The exceptions of the column "caller", as the beginnings of requests.
var (
	// revocations pass an empty budget and an exhausted rate. They cost a use, and no unit unless they
	// are invalid.
	revocations = []string{
		"POST auth/token/revoke", "POST sys/leases/revoke", "POST sys/revoke", "POST sys/grove/tokens/revoke",
		"POST sys/grove/own/tokens/revoke", "POST sys/grove/oauth2/revoke", "POST sys/grove/entities/x/offboard",
		"POST sys/grove/certificates/revoke", "POST sys/grove/keys/revoke-previous", "DELETE sys/auth/", "DELETE sys/mounts/",
	}
	// renewals pass an empty budget, and cost no unit.
	renewals = []string{"POST auth/token/renew-self"}
	// freeReads pass an empty budget and the exhausted rate of a plan, and cost nothing.
	freeReads = []string{"GET sys/grove/budgets/self", "GET sys/grove/usage", "POST sys/grove/why"}
	// unlimited requests pass an exhausted rate, and are not counted. An engine declares its own.
	unlimited = []string{
		"GET sys/quotas/", "LIST sys/quotas/", "POST sys/quotas/", "DELETE sys/quotas/", "POST sys/grove/locks/",
		"POST sys/grove/own/locks/", "POST sys/grove/keys/report-leak", "POST sys/storage/raft/standby/revoke-roots",
		"POST sys/grove/incidents/",
	}
	// aboutItself are the requests that inline rules allow unless they deny them.
	aboutItself = []string{
		"GET auth/token/lookup-self", "POST auth/token/lookup-self", "POST auth/token/renew-self", "POST auth/token/revoke-self",
		"POST sys/capabilities-self", "GET sys/internal/ui/resultant-acl",
	}
	// lockRemovals pass a lock. A locked token pays nothing for the reads among them.
	lockRemovals = []string{"GET sys/grove/locks", "LIST sys/grove/locks", "DELETE sys/grove/locks/"}
)

// columnOf names the column of routeMatrix for each entrance.
var columnOf = map[request.Entrance]string{
	request.ByPolicy: "caller", request.BySudo: "caller", request.ByToken: "caller", request.ByWrappingToken: "caller",
	request.ByOAuthClient: "oauth", request.ByOptionalToken: "optional", request.Schema: "schema",
	request.Login: "public", request.LoginStep: "public", request.Report: "public", request.Public: "public",
	request.Status: "status",
}

// matrix holds the cells of a table by row and column.
type matrix map[string]map[string]string

func parseMatrix(text string) matrix {
	split := func(line string) (cells []string) {
		for cell := range strings.SplitSeq(line, "|") {
			cells = append(cells, strings.TrimSpace(cell))
		}
		return cells
	}
	lines, m := strings.Split(strings.TrimSpace(text), "\n"), matrix{}
	for _, line := range lines[1:] {
		cells := split(line)
		m[cells[0]] = map[string]string{}
		for i, column := range split(lines[0]) {
			if m[cells[0]][column] = cells[i]; cells[i] == "=" {
				m[cells[0]][column] = m["valid"][column]
			}
		}
	}
	return m
}

// outcome is a cell of a matrix.
type outcome struct{ status, charge, rate, audit string }

func parseOutcome(cell string) outcome {
	parts := strings.Fields(cell)
	return outcome{parts[0], parts[1], parts[2], parts[3]}
}

// expected returns the cell for a request, with the exceptions of its route. status is the actual
// one, because the price of an admitted request depends on its handler's answer.
func (m matrix) expected(state string, r *routeRequest, status int) outcome {
	is := func(prefixes []string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(r.line, p) })
	}
	column, gate := columnOf[r.entrance], m[state]["gate"]
	want, exempt := parseOutcome(m[state][column]), is(revocations) || is(unlimited) || r.endsCredentials
	if gate == "lock" && is(lockRemovals) && !strings.HasSuffix(state, "contained") {
		if want = parseOutcome(m["valid"][column]); !strings.HasPrefix(r.line, "DELETE") {
			want.charge = "-"
		} else if strings.HasPrefix(state, "batch") {
			want.charge = "B"
		}
	}
	if gate == "policy" && r.entrance == request.ByToken || state == "narrowed" && is(aboutItself) ||
		gate == "clock" && r.line == "POST auth/token/revoke-self" ||
		gate == "rate" && exempt || state == "customer over rate" && is(freeReads) ||
		gate == "budget" && (is(revocations) || is(renewals) || is(freeReads)) {
		want = parseOutcome(m["valid"][column])
	}
	if want.status == "ok" && exempt {
		want.rate = "-"
	}
	switch {
	case want.status != "ok":
	case r.line == "GET pki/issuer/x": // its 500 is Vault's answer for a missing issuer
	case is(freeReads) || status >= 500 || gate == "budget" && status >= 400:
		want.charge = "-"
	case (is(revocations) || is(renewals)) && status < 400:
		want.charge = strings.Replace(strings.TrimSuffix(want.charge, "B")+"-", "U-", "U", 1)
	}
	return want
}

// TestAdmissionOfRoutes: every route treats every state of a token as routeMatrix says.
func TestAdmissionOfRoutes(t *testing.T) {
	t.Parallel()
	m := parseMatrix(routeMatrix)
	forEachState(t, m, func(t *testing.T, s *matrixServer, state string) {
		for _, r := range s.routeRequests() {
			got := s.observe(func() *apitest.Response { return s.send(r) })
			if want := m.expected(state, r, got.response.Status); got.outcome != want {
				t.Errorf("%s: got %v, want %v: %d %.100q", r.line, got.outcome, want, got.response.Status, got.response.Raw)
			}
			if want := m[state]["gate"]; got.gate != "" && got.gate != want {
				t.Errorf("%s: refused by the gate %s, want %s", r.line, got.gate, want)
			}
		}
	})
}

// TestAdmissionAtAPlugin: the routes of a plugin's mount follow routeMatrix, too.
func TestAdmissionAtAPlugin(t *testing.T) {
	t.Parallel()
	m, dir := parseMatrix(routeMatrix), t.TempDir()
	binary := plugintest.Install(t, dir)
	mountPlugin := func(s *apitest.Server) {
		s.Post(rootID, "sys/plugins/catalog/secret/p", obj{"sha256": binary.SHA256, "command": binary.Command}).Want(204)
		s.Post(rootID, "sys/mounts/p", obj{"type": "p"}).Want(204)
	}
	for state := range tokenStates {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			s := newMatrixServerWith(t, state, nil, matrixAddition{apitest.HostPlugins(t, dir), mountPlugin})
			for _, r := range []*routeRequest{
				{line: "GET p/echo"}, {line: "POST p/echo", body: "{}"}, {line: "DELETE p/echo"}, {line: "LIST p/data"},
				{line: "GET p/admin", entrance: request.BySudo}, {line: "GET p/public/echo", entrance: request.Public},
			} {
				got := s.observe(func() *apitest.Response { return s.send(r) })
				if want := m.expected(state, r, got.response.Status); got.outcome != want ||
					want.status == "ok" && got.response.Status >= 500 {
					t.Errorf("%s: got %v, want %v: %d %.100q", r.line, got.outcome, want, got.response.Status, got.response.Raw)
				}
			}
		})
	}
}

// TestAdmissionOfOtherEntrances: the entrances of entranceMatrix and exchangeMatrix do as these say.
func TestAdmissionOfOtherEntrances(t *testing.T) {
	t.Parallel()
	m := parseMatrix(entranceMatrix)
	forEachState(t, m, func(t *testing.T, s *matrixServer, state string) {
		s.checkExchange(t, state)
		for column, cell := range m[state] {
			if column == "state" || cell == "." {
				continue
			}
			clear(s.remaining) // the columns differ in the address that they count for
			if got := otherEntrances[column](s); got.outcome != parseOutcome(cell) {
				t.Errorf("%s: got %v, want %v: %d %.200q", column, got.outcome, cell, got.response.Status, got.response.Raw)
			}
		}
	})
}

// TestAdmissionAtALocalListener: an entrance that can answer locally treats every state of a token as at an
// ordinary listener. Unless the state needs them, the token has no uses and no budget, which rule local answers out.
func TestAdmissionAtALocalListener(t *testing.T) {
	t.Parallel()
	for state := range tokenStates {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			s := newMatrixServerWith(t, state, unmetered)
			entrances := map[string]func(*matrixServer) observation{
				"caller":   func(s *matrixServer) observation { return s.try("GET", "auth/token/lookup-self", nil) },
				"optional": func(s *matrixServer) observation { return s.try("GET", "sys/internal/ui/mounts/kv", nil) },
				"oauth": func(s *matrixServer) observation {
					return s.try("POST", "sys/grove/oauth2/introspect", obj{"token": rootID})
				},
			}
			for _, column := range []string{"check", "gateway", "envoy", "introspect", "signed"} {
				entrances[column] = otherEntrances[column]
			}
			for name, send := range entrances {
				observe := func(local bool) observation {
					clear(s.remaining)
					s.Listener.StaleReads, s.Store.Barriers = local, 0
					return send(s)
				}
				want, got := observe(false), observe(true)
				if got.outcome != want.outcome || got.gate != want.gate {
					t.Errorf("%s: got %v at the gate %q, want %v at %q", name, got.outcome, got.gate, want.outcome, want.gate)
				}
				if state == "valid" && s.Store.Barriers > 0 {
					t.Errorf("%s: got %d read barriers, want a local answer", name, s.Store.Barriers)
				}
			}
		})
	}
}

// TestWrappingIsNeverFree: on no route does a caller get a wrapping token without paying a unit and
// being counted, and revocations work without one.
func TestWrappingIsNeverFree(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"valid", "over rate", "empty budget"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			s := newMatrixServer(t, state)
			for _, r := range s.routeRequests() {
				got := s.observe(func() *apitest.Response { return s.send(r, apitest.WrapHeader, "1h") })
				wrapped := got.response.At("wrap_info") != nil
				switch {
				case wrapped && (state != "valid" || got.charge != "UB" || got.rate != "H"):
					t.Errorf("%s made a wrapping token: %v", r.line, got.outcome)
				case got.gate != "" && slices.ContainsFunc(revocations, func(p string) bool { return strings.HasPrefix(r.line, p) }):
					t.Errorf("%s: the gate %s has refused a revocation", r.line, got.gate)
				}
			}
		})
	}
}

func TestOrderOfGates(t *testing.T) {
	t.Parallel()
	var names []string
	for gate := range request.Gates {
		names = append(names, gate.String())
	}
	if got, want := strings.Join(names, " "), "token namespace wrapping address binding audience entity lock clock policy rate budget"; got != want {
		t.Fatalf("the gates are %q, want %q", got, want)
	}
	// Each further defect is one that an earlier gate refuses.
	s := newMatrixServer(t, "empty budget")
	for _, step := range []struct{ state, gate string }{
		{"valid", "budget"}, {"policy withdrawn", "policy"}, {"in doubt", "clock"}, {"locked", "lock"}, {"contained", "lock"}, {"entity disabled", "entity"},
		{"wrong address", "address"}, {"revoked", "token"},
	} {
		s.enter(step.state)
		if got := s.observe(func() *apitest.Response { return s.Get(s.token, "sys/mounts") }); got.gate != step.gate {
			t.Errorf("also %s: refused by the gate %q, want %q", step.state, got.gate, step.gate)
		}
	}
}
