package credential

import (
	"testing"

	"github.com/hashicorp/vault/api"
)

func TestIssuerFollowsTheHeaderAndThePath(t *testing.T) {
	for _, tc := range []struct{ header, path, lease, want string }{
		{"", "db/creds/app", "db/creds/app/1", ""},
		{"", "db/db/creds/app", "db/db/creds/app/1", ""},
		{"", "red/db/creds/app", "db/creds/app/1", "red"},
		{"red", "dev/db/creds/app", "db/creds/app/1", "red/dev"},
		{"red", "auth/approle/login", "", "red"},
	} {
		e := &Entry{Answer: Answer{Namespace: tc.header, Path: tc.path}, Secret: &api.Secret{LeaseID: tc.lease}}
		if got := e.Issuer(); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
