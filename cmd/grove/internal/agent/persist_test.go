package agent

import (
	"testing"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

func TestOriginTellsNamespacesApart(t *testing.T) {
	origin := func(own, login string) string {
		c := &config.Config{Namespace: own, Method: &config.Method{Type: config.JWT, Namespace: login}}
		return (&agent{settings: &settings{Config: c, address: "https://a"}}).origin()
	}
	if got, want := origin("", ""), `["https://a" "jwt" "" "" "" "0s"]`; got != want {
		t.Errorf("got %s in the root namespace, want %s as in the files of earlier releases", got, want)
	}
	seen := map[string]bool{}
	for _, pair := range [][2]string{{"", ""}, {"red", ""}, {"", "red"}, {"red", "red"}, {"blue", "blue"}} {
		got := origin(pair[0], pair[1])
		if seen[got] {
			t.Errorf("%q: got %s again", pair, got)
		}
		seen[got] = true
	}
}
