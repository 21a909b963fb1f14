package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
)

func TestASwitchoverPromotesNoStandbyThatLacksTheDemotion(t *testing.T) {
	t.Parallel()
	var demoted atomic.Bool
	site := func(id string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch path.Base(r.URL.Path) {
			case "demote":
				demoted.Store(true)
			case "promote":
				t.Error("the standby was promoted")
			}
			role := "standby"
			if id == "a" && !demoted.Load() {
				role = "primary"
			}
			fmt.Fprintf(w, `{"data": {"enabled": true, "cluster_id": %q, "role": %q, "primary": "a", "timeline": 1}}`, id, role)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	if r := runAt(t, site("a"), "operator", "standby", "switchover", site("b")); r.code != 2 || !strings.Contains(r.errOut, "lacks the last writes") {
		t.Errorf("got %+v, want a refusal that names the missing writes", r)
	}
}
