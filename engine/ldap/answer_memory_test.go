package ldap

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/namespace"
)

func TestLargeLoginWaitsForTheMemoryOfItsTeam(t *testing.T) {
	answer := func(names ...string) func(*testMount) {
		return func(w *testMount) {
			w.dir.Find(groupsOfAmy, ldap.NewEntry("cn=g,ou=groups,dc=x", map[string][]string{"cn": names}))
		}
	}
	for name, enlarge := range map[string]func(*testMount){
		"elements": answer(slices.Repeat([]string{"g"}, 200)...),
		"bytes":    answer(strings.Repeat("g", 10_000)),
		"filter": func(w *testMount) {
			w.Write("config", values{"groupfilter": strings.Repeat("(!", 200) + "(a=b)" + strings.Repeat(")", 200)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t, nil)
			node := &remote.Outside{
				DialFunc: func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
					return net.Dial("tcp", strings.TrimPrefix(w.dir.URL, "ldap://"))
				},
				InterfacesFunc: func() ([]netip.Addr, error) { return nil, nil },
			}
			w.Outside = node.For("0000000000000064", namespace.Table{}, func() []string { return nil })
			w.Write("config", values{"url": "ldap://192.0.2.1"})
			w.dir.Find(groupsOfAmy, group("devs"))
			other, end := context.WithCancel(t.Context())
			defer end()
			w.Outside.NewAnswerMemory(other).Grow(1 << 30)
			w.mustLogin("amy", "amys")

			enlarge(w)
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			_, err := w.DoIn(ctx, engine.Write, "login/amy", values{"password": "amys"})
			if !strings.Contains(fmt.Sprint(err), "in time") {
				t.Errorf("got %v, want a wait until the deadline", err)
			}
			end()
			w.mustLogin("amy", "amys")
		})
	}
}
