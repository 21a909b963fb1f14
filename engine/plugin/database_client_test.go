package plugin_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

func newDatabaseClient(t *testing.T, r *plugin.Runner, b plugin.Binary) (*plugin.DatabaseClient, plugintest.Outside) {
	outside := plugintest.NewOutside(t)
	config, _ := json.Marshal(object{"directory": outside, "password": plugintest.RootPassword, "username_template": "{{.DisplayName}}"})
	c, err := r.DatabaseClient(b, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, outside
}

func createUser(t *testing.T, c *plugin.DatabaseClient, name string) {
	t.Helper()
	if got, err := c.CreateUser(t.Context(), plugin.NewUser{DisplayName: name}); got != name || err != nil {
		t.Fatalf("got %q, %v, want the user %s", got, err, name)
	}
}

func TestOnlyMultiplexingPluginsShareAProcess(t *testing.T) {
	t.Parallel()
	for arg, processes := range map[string]int{"database": 1, "database-single": 2} {
		t.Run(arg, func(t *testing.T) {
			t.Parallel()
			r, b := newRunner(t)
			b.Args = []string{arg}
			first, firstOutside := newDatabaseClient(t, r, b)
			second, secondOutside := newDatabaseClient(t, r, b)
			createUser(t, first, "a")
			createUser(t, second, "b")
			if err := first.Verify(t.Context(), true); err != nil || len(r.Status()) != processes {
				t.Fatalf("got %v and %+v, want %d processes", err, r.Status(), processes)
			}
			_, err := first.CreateUser(t.Context(), plugin.NewUser{DisplayName: "c", Statements: []string{"fault:crash"}})
			wantError(t, err, plugin.Crashed, true)
			createUser(t, first, "d")
			first.Close()
			createUser(t, second, "e")
			if got := slices.Concat(firstOutside.Users(), secondOutside.Users()); !slices.Equal(got, []string{"a", "c", "d", "b", "e"}) {
				t.Errorf("got the users %v, want a, c, d and b, e", got)
			}
			if second.Close(); len(r.Status()) != 0 {
				t.Errorf("got %+v, want no process", r.Status())
			}
		})
	}
}

func TestIdleClientGivesUpItsProcess(t *testing.T) {
	t.Parallel()
	r, b := newRunner(t)
	r.LimitIdle(time.Millisecond)
	b.Args = []string{"database"}
	c, _ := newDatabaseClient(t, r, b)
	for _, name := range []string{"a", "b"} {
		createUser(t, c, name)
		poll.Until(t, "the end of the process", func() bool { return len(r.Status()) == 0 })
	}
}

// peers are four nodes: one is down, one lacks the binary, one loses its answers, and one works.
type peers struct{ withBinary *plugin.Runner }

func (peers) PeerIDs() []string { return []string{"down", "bare", "silent", "good"} }

func (p peers) CallDatabasePlugin(ctx context.Context, node string, message []byte) ([]byte, error) {
	switch node {
	case "down":
		return nil, fsm.Errorf(fsm.Unavailable, "no connection")
	case "bare":
		return plugin.NewRunner(plugin.Config{}).ServePeer(ctx, message)
	}
	answer, err := p.withBinary.ServePeer(ctx, message)
	if node == "silent" {
		return nil, errors.New("the answer was lost")
	}
	return answer, err
}

func TestPeerRunsThePluginForANodeWithoutIt(t *testing.T) {
	t.Parallel()
	withBinary, b := newRunner(t)
	b.Args = []string{"database"}
	r := plugin.NewRunner(plugin.Config{})
	r.SetPeers(peers{withBinary})
	c, outside := newDatabaseClient(t, r, b)
	_, err := c.CreateUser(t.Context(), plugin.NewUser{DisplayName: "a"})
	wantError(t, err, plugin.TimedOut, true)
	if calls := withBinary.Status()[0].Calls; calls != 1 {
		t.Errorf("got %d calls, want no repetition after a lost answer", calls)
	}
	createUser(t, c, "b")
	if err := c.DeleteUser(t.Context(), "a", nil); err != nil || !slices.Equal(outside.Users(), []string{"b"}) {
		t.Errorf("got %v and the users %v, want only b", err, outside.Users())
	}
	if _, refused := errors.AsType[*plugin.Refusal](c.DeleteUser(t.Context(), "a", nil)); !refused {
		t.Error("got no refusal for a missing user")
	}
	if c.Close(); len(withBinary.Status()) != 0 {
		t.Errorf("got %+v, want no process on the peer", withBinary.Status())
	}
	b.Command = "nowhere"
	c, _ = newDatabaseClient(t, r, b)
	r.SetPeers(peersWithout{peers{withBinary}})
	wantError(t, c.Start(t.Context()), plugin.NoDirectory, false)
}

// peersWithout leaves out the node that loses answers.
type peersWithout struct{ peers }

func (peersWithout) PeerIDs() []string { return []string{"down", "bare", "good"} }
