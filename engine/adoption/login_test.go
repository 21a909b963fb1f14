package adoption

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestOneCallSpendsABoundedNumberOfUses(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"auth": {"client_token": "s.1"},
			"data": {"role_id": "id", "secret_id_accessor": "a", "secret_id_num_uses": 300}}`)
	}))
	defer server.Close()
	start := time.Now()
	config := fsm.AdoptionConfig{Address: server.URL, Namespace: "team"}
	old, err := NewOldServer(config, Credentials{}, func() time.Time { return start })
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	got, err := old.SpendUses(t.Context(), "auth/approle/", engine.AppRoleLogin{Role: "r", RoleID: "id", SecretID: "s"}, 300)
	if want := (engine.SpentUses{Spent: 256, Left: 44}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}
