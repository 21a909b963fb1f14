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

// siteStatus answers both sys/health and the status of the archive.
const siteStatus = `{"server_time_utc": %d,
	"data": {"enabled": true, "cluster_id": %q, "role": %q, "primary": "a", "timeline": 1}}`

func TestASwitchoverToOtherClocksIsRefusedBeforeTheDemotion(t *testing.T) {
	t.Parallel()
	site := func(id, role string, clock int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				t.Errorf("got %s %s, want only reads", r.Method, r.URL.Path)
			}
			fmt.Fprintf(w, siteStatus, 1_800_000_000+clock, id, role)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	for clock, want := range map[int]string{7200: "2h0m0s ahead of", -11: "11s behind"} {
		r := runAt(t, site("a", "primary", 0), "operator", "standby", "switchover", site("b", "standby", clock))
		if r.code != 2 || !strings.Contains(r.errOut, want) {
			t.Errorf("got %+v, want a refusal with %q", r, want)
		}
	}
}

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
			fmt.Fprintf(w, siteStatus, 0, id, role)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	if r := runAt(t, site("a"), "operator", "standby", "switchover", site("b")); r.code != 2 || !strings.Contains(r.errOut, "lacks the last writes") {
		t.Errorf("got %+v, want a refusal that names the missing writes", r)
	}
}
