package ui

import (
	"net/url"
	"testing"
)

func TestTokenBudgetPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	key := s.createChild(s.Root, obj{"policies": []string{"default"}, "budget_requests": 10000, "budget_refill": "month", "budget_tokens": 1})
	form := "/ui/budgets/" + s.api("POST", "auth/token/lookup", obj{"token": key.id}).Text("data", "budget", "id")
	root := s.signIn(s.Root)
	root.get("/ui/tokens/"+key.accessor).want(200, "10,000 of 10,000 left", "0 of 1 left", "At the limit", "refill every", form).
		wantNo("Exhausted")
	root.get(form).want(200, `value="10000"`, "selected>month")
	history := url.Values{"requests": {"500"}, "refill": {"day"}, "tokens": {"0"}, "warn_percent": {"75"}, "kept_periods": {"31"}}
	root.post(form, history).want(200, `value="75"`, `value="31"`)
	root.post(form, url.Values{"requests": {"500"}, "refill": {"never"}, "tokens": {"0"}, "warn_percent": {"0"}, "kept_periods": {"0"}}).want(200, "500 of 500 left", "do not refill")
	root.post(form, url.Values{"requests": {""}, "refill": {"never"}, "tokens": {"0"}}).want(400, "want a number")

	holder := s.signIn(key.id)
	holder.get("/ui/tokens/self").want(200, "of 500 left", "Every page").wantNo(form)
	holder.post(form, url.Values{"requests": {"900"}, "tokens": {"0"}}).want(403)
}

func TestOpenPageDoesNotSpendABudget(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.issueToken(obj{"policies": []string{"default"}, "budget_requests": 1000}))
	b.open("/ui/tokens/self")
	b.waitFor(`document.documentElement.dataset.liveState === "paused"`)
	// Becoming visible reconnects the stream and checks the session of any other token.
	requests := evaluate[int](b, `window.requests = 0;
		window.fetch = window.EventSource = function () { window.requests++; return new Promise(() => {}) };
		Object.defineProperty(document, "hidden", { value: false });
		document.dispatchEvent(new Event("visibilitychange"));
		window.requests`)
	if requests != 0 {
		t.Errorf("the page has sent %d requests in the background, want none", requests)
	}
}

func TestTokenRoleFormHasABudget(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.signIn(s.Root).get("/ui/token-roles/new").want(200, "token_budget_requests", "token_budget_refill", "token_budget_tokens")
}
