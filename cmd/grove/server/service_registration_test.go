package server

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestLabelsFollowTheNode(t *testing.T) {
	t.Parallel()
	patches := make(chan map[string]string, 8)
	api := cmdtest.StartKubernetes(t, func(_ http.ResponseWriter, r *http.Request) {
		var patch struct {
			Metadata struct{ Labels map[string]string }
		}
		err := json.NewDecoder(r.Body).Decode(&patch)
		got := r.Method + " " + r.URL.Path + " " + r.Header.Get("Content-Type")
		if want := "PATCH /api/v1/namespaces/tokens/pods/grove-0 application/merge-patch+json"; err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
		patches <- patch.Metadata.Labels
	})
	var leads atomic.Bool
	l := &podLabeler{api: api, pod: registrationBlock{"tokens", "grove-0"}, version: "1.21.1+grove.0.4.0", log: hclog.NewNullLogger(),
		state: func() podState { return podState{initialized: true, active: leads.Load()} }}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		l.run(ctx)
		close(done)
	}()
	wantPatch := func(active, sealed string) {
		t.Helper()
		got := <-patches
		if got["vault-active"] != active || got["openbao-active"] != active || got["vault-sealed"] != sealed ||
			got["vault-initialized"] != "true" || got["vault-version"] != "1.21.1-grove.0.4.0" {
			t.Errorf("got the labels %v, want active %s and sealed %s", got, active, sealed)
		}
	}
	wantPatch("false", "false")
	leads.Store(true)
	wantPatch("true", "false")
	stop()
	wantPatch("false", "true")
	<-done
}
