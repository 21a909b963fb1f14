package cli

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/wire"
)

// hostileReason is a formula that clears a terminal and forges a line.
const hostileReason = "=1+1\x1b[2J\nPolicies:    none\u202e"

func accessRequestIn(state string) wire.AccessRequest {
	r := wire.AccessRequest{
		ID: "id1", Offer: "prod", Policies: []string{"dba"}, Reason: hostileReason, TTL: 5400, State: state,
		Requester: wire.AccessParty{Name: hostileReason}, ApprovalsRequired: 1, Risks: []string{"dba amounts to root"},
	}
	switch state {
	case wire.RequestPending:
		r.CanCollect = true
	case wire.RequestApproved:
		r.Approvals = []wire.AccessParty{{Name: "userpass-bob"}}
	case wire.RequestDenied:
		r.Denial = &wire.AccessParty{Name: "userpass-bob", Reason: hostileReason}
	}
	return r
}

// answerInTurn sends one answer for each request, and repeats the last one. A string is a new token.
func answerInTurn(answers ...any) func(int, http.ResponseWriter) {
	return func(n int, w http.ResponseWriter) {
		answer := answers[min(n, len(answers))-1]
		body := map[string]any{"data": answer}
		if token, ok := answer.(string); ok {
			body = map[string]any{"auth": map[string]any{"client_token": token}}
		}
		json.NewEncoder(w).Encode(body)
	}
}

func TestAccessRequestReplacesTheLoginOnlyWithStore(t *testing.T) {
	t.Parallel()
	pending, approved := accessRequestIn(wire.RequestPending), accessRequestIn(wire.RequestApproved)
	for _, tt := range []struct {
		flag, stored string
		printed      func(out string) bool
	}{
		{"-ttl=90m", "login", func(out string) bool { return strings.Contains(out, "granted") }},
		{"-token-only", "login", func(out string) bool { return out == "granted" }},
		{"-store", "granted", func(out string) bool { return out == "" }},
	} {
		f, file := newFakeServer(t, answerInTurn(pending, pending, approved, "granted")), filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte("login"), 0o600); err != nil {
			t.Fatal(err)
		}
		vars := map[string]string{"VAULT_ADDR": f.URL, "GROVE_TOKEN_PATH": file}
		got := runCLI(t.Context(), vars, "", "access", "request", "prod", "-reason=x", tt.flag)
		if got.code != 0 || !tt.printed(got.out) || !strings.Contains(got.errOut, "userpass-bob. The token ends in 1h30m,") {
			t.Errorf("%s: got %+v", tt.flag, got)
		}
		if stored, _ := os.ReadFile(file); string(stored) != tt.stored {
			t.Errorf("%s: got the stored token %q, want %q", tt.flag, stored, tt.stored)
		}
		if last, n := f.requests(); n != 4 || last.uri != "/v1/"+accessRequestPath("id1")+"/collect" {
			t.Errorf("%s: got %d requests up to %+v, want the collection as the fourth", tt.flag, n, last)
		}
	}
}

func TestInterruptedAccessRequestResumes(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	f := newFakeServer(t, func(n int, w http.ResponseWriter) {
		if n == 2 {
			interrupt()
		}
		answerInTurn(accessRequestIn(wire.RequestPending))(n, w)
	})
	got := runCLI(ctx, map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}, "",
		"access", "request", "-namespace=red", "prod", "-reason=x")
	const resume = "stays open. Continue with: grove access request -namespace=red -resume=id1"
	if got.code == 0 || !strings.Contains(got.errOut, resume) || !strings.Contains(got.errOut, "/ui/sign-in?namespace=red&next=") {
		t.Errorf("got %+v, want a failure with %q and the page of the namespace", got, resume)
	}
	f = newFakeServer(t, answerInTurn(accessRequestIn(wire.RequestApproved), "granted"))
	if got := runAt(t, f.URL, "access", "request", "-resume=id1", "-token-only"); got.code != 0 || got.out != "granted" {
		t.Errorf("got %+v, want the token", got)
	}
	f = newFakeServer(t, answerInTurn(wire.AccessRequest{State: wire.RequestPending}))
	if got := runAt(t, f.URL, "access", "request", "-resume=id1"); got.code != 2 || !strings.Contains(got.errOut, "login that asked") {
		t.Errorf("another login: got %+v, want the code 2 without a wait", got)
	}
}

func TestAccessCommandsRefuseBadArguments(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(int, http.ResponseWriter) { t.Error("a request was sent") })
	for _, args := range []string{
		"request prod", "request -reason=x", "request ../x -reason=x", "request prod -reason=two words",
		"request prod -reason=x -ttl=", "request prod -reason=x -field=accessor", "request prod -reason=x -store -wrap-ttl=1m",
		"request prod -reason=x -output-policy", "request prod -reason=x -no-wait -store", "request -resume=",
		"request prod -resume=id1", "request -resume=id1 -ttl=1h", "approve", "deny ..", "withdraw a/b",
		"list -csv -format=json", "offer write policies=dba", "offer delete .",
	} {
		if got := runAt(t, f.URL, strings.Fields("access "+args)...); got.code != 1 {
			t.Errorf("%s: got %+v, want the code 1", args, got)
		}
	}
}

func TestReasonsStayTextInTerminalsAndCSV(t *testing.T) {
	t.Parallel()
	pending := accessRequestIn(wire.RequestPending)
	list := wire.AccessList{
		Own: []wire.AccessRequest{pending}, ToApprove: []wire.AccessRequest{pending},
		Offers: []wire.Offer{{Name: "prod", Description: hostileReason}},
	}
	for _, tt := range []struct {
		args   string
		answer any
		code   int
		want   string
	}{
		{"list", list, 0, "pending (0 of 1)"},
		{"list -csv", list, 0, "'=1+1"},
		{"approve id1", pending, 0, "Warning: dba amounts to root"},
		{"deny id1", accessRequestIn(wire.RequestDenied), 0, "is denied"},
		{"request -resume=id1", accessRequestIn(wire.RequestDenied), 2, "denied by userpass-bob: =1+1"},
		{"offer show prod", list.Offers[0], 0, "=1+1"},
	} {
		got := runAt(t, newFakeServer(t, answerInTurn(tt.answer)).URL, strings.Fields("access "+tt.args)...)
		text := got.out + got.errOut
		if got.code != tt.code || !strings.Contains(text, tt.want) {
			t.Errorf("%s: got %+v, want the code %d and %q", tt.args, got, tt.code, tt.want)
		}
		if strings.ContainsAny(text, "\x1b\u202e") || strings.Contains(text, "\nPolicies:    none") {
			t.Errorf("%s: got %q, want no control character and no forged line", tt.args, text)
		}
	}
	file := runAt(t, newFakeServer(t, answerInTurn(list)).URL, "access", "list", "-csv").out
	lines, err := csv.NewReader(strings.NewReader(file)).ReadAll()
	if err != nil || len(lines) != 3 {
		t.Fatalf("got %q and %v, want a heading and two requests", lines, err)
	}
	for _, cell := range lines[1] {
		if strings.HasPrefix(cell, "=") {
			t.Errorf("got the formula %q in a cell", cell)
		}
	}
}
