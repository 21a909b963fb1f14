package request

import (
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

func TestOnlyTheTokenOfALoginMethodIsALogin(t *testing.T) {
	exchanged := token.Access{Kind: token.Exchanged, Target: "notes", Client: "agent"}
	for name, tc := range map[string]struct {
		record token.Record
		want   bool
	}{
		"login":              {token.Record{Path: "auth/people/login/bob", Login: token.Login{Mount: "uuid"}}, true},
		"adopted login":      {token.Record{Path: "auth/people/login/bob"}, true},
		"child":              {token.Record{Path: "auth/token/create"}, false},
		"collected token":    {token.Record{Path: token.RequestPath + "prod"}, false},
		"child of a consent": {token.Record{Path: exchanged.Path()}, false},
	} {
		if got := isLogin(&tc.record); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
