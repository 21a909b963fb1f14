package github

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func TestCallsUseTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t, nil)
	l := w.Login(values{"token": pat}) // leaves an open connection
	network, before := enginetest.NewNoNetwork(), w.hub.Calls()
	w.Outside = network.Outside
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Write, "login", values{"token": pat})
	w.RenewalFails(fsm.Unavailable, "cannot be reached", l)
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Write, "config", values{"organization": "other"})
	network.WantDialed(t, strings.Split(w.hub.URL, "/")[2])
	if n := w.hub.Calls() - before; n != 0 {
		t.Errorf("GitHub got %d calls, want none", n)
	}
}
