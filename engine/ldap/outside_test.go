package ldap

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

func TestSessionsUseTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t, nil)
	l := w.mustLogin("amy", "amys")
	w.dir.Asked()
	network := enginetest.NewNoNetwork()
	w.Outside = network.Outside
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Write, "login/amy", values{"password": "amys"})
	w.RenewalFails(fsm.Unavailable, "cannot be reached", l)
	network.WantDialed(t, strings.TrimPrefix(w.dir.URL, "ldap://"))
	w.wantOperations()

	all, err := parseURLs(w.dir.URL)
	if err != nil {
		t.Fatal(err)
	}
	if w.Method.(*method).serverAt(nil, all[0]).backoffUntil.Load() != 0 {
		t.Error("the refusal marks the server as failed for mounts that may reach it")
	}
}
