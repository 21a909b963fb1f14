package kubernetes

import (
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// A role allows the namespaces that it lists, and those with current labels that match its
// selector.
func TestNamespaceSelector(t *testing.T) {
	w := newTestMount(t, nil)
	const selector = `{"matchLabels": {"env": "dev", "team": "a"}}`
	w.Write("role/web", values{"bound_service_account_namespace_selector": selector})
	w.Is(w.Must(engine.Read, "role/web", nil), "bound_service_account_namespace_selector", selector)
	dev := web
	dev.Namespace = "dev"
	jwt := w.issue(dev)
	login := func(account testservices.Account) {
		t.Helper()
		w.Login(values{"role": "web", "jwt": w.issue(account)})
	}

	w.wantForbidden("web", jwt) // there is no such namespace
	w.cluster.Label("dev", map[string]string{"env": "dev"})
	w.wantForbidden("web", jwt)
	w.cluster.Label("dev", nil)
	w.wantForbidden("web", jwt)
	w.cluster.Label("dev", map[string]string{"env": "dev", "team": "a", "more": "x"})
	login(dev)
	login(web) // by the name of the namespace

	w.Write("role/web", values{"bound_service_account_namespaces": []string{}, "bound_service_account_namespace_selector": "matchLabels:\n  env: dev\n"})
	login(dev)
	w.wantForbidden("web", w.issue(web))
	// As in Kubernetes, an empty selector matches every existing namespace.
	w.Write("role/web", values{"bound_service_account_namespace_selector": "{}"})
	login(dev)
	w.wantForbidden("web", w.issue(web))

	// Labels are fetched only for an account that passes all other checks.
	other := dev
	other.Name = "db"
	text, before := w.issue(other), w.cluster.Calls()
	w.wantForbidden("web", text)
	if n := w.cluster.Calls() - before; n != 1 {
		t.Errorf("the cluster was asked %d times, want once", n)
	}

	w.Write("config", values{"kubernetes_host": w.cluster.URL, "kubernetes_ca_cert": w.cluster.CA})
	w.Refused(fsm.Unavailable, "read namespaces: it answers with status 403", engine.Write, "login", values{"role": "web", "jwt": jwt})
}
