package kubernetes

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

func TestReviewUsesTheSuppliedNetwork(t *testing.T) {
	w := newTestMount(t, nil)
	login := values{"role": "web", "jwt": w.issue(web)}
	w.Login(login) // leaves an open connection
	network, before := enginetest.NewNoNetwork(), w.cluster.Calls()
	w.Outside = network.Outside
	w.Refused(fsm.Unavailable, "cannot be reached", engine.Write, "login", login)
	network.WantDialed(t, strings.TrimPrefix(w.cluster.URL, "https://"))
	if n := w.cluster.Calls() - before; n != 0 {
		t.Errorf("the API got %d calls, want none", n)
	}
}

func TestServiceAccountComesFromTheSuppliedFiles(t *testing.T) {
	w := newTestMount(t, values{"kubernetes_ca_cert": "", "token_reviewer_jwt": ""})
	files := map[string]string{"ca.crt": w.cluster.CA, "token": testservices.Reviewer}
	var read []string
	w.Outside = remote.Node()
	w.Outside.ReadFileFunc = func(name string) ([]byte, error) {
		read = append(read, filepath.Base(name))
		return []byte(files[filepath.Base(name)]), nil
	}
	w.Login(values{"role": "web", "jwt": w.issue(web)})
	if want := []string{"ca.crt", "token"}; !slices.Equal(read, want) {
		t.Errorf("read %q, want %q", read, want)
	}
}
