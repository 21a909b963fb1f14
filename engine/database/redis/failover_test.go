package redis

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/test/testservices"
)

// pair is a mount whose connection has one address for two servers.
type pair struct {
	*enginetest.TestMount
	engine        engine.LeaseEngine
	first, second *testservices.Database
	present       atomic.Pointer[testservices.Database] // the server at the address
}

// newPair returns a pair whose address leads to the first server. Nothing replicates yet.
func newPair(t *testing.T) *pair {
	p := &pair{engine: database.New(map[string]database.Plugin{"redis": New()})}
	p.TestMount = enginetest.New(t, p.engine)
	p.first, p.second = testservices.NewRedis(t, false), testservices.NewRedis(t, false)
	p.present.Store(p.first)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go forward(c, p.present.Load().Addr())
		}
	}()
	p.Write("config/c", engine.Values{
		"plugin_name": "redis", "host": "127.0.0.1", "port": int64(l.Addr().(*net.TCPAddr).Port),
		"username": p.first.Username, "password": p.first.Password, "allowed_roles": []string{"*"},
	})
	p.Write("roles/r", engine.Values{"db_name": "c"})
	for _, at := range []*testservices.Database{p.first, p.second} {
		p.run(at, "CONFIG", "SET", "masteruser", "admin", "masterauth", "admin", "repl-diskless-sync-delay", 0)
	}
	return p
}

func forward(from net.Conn, addr string) {
	defer from.Close()
	to, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		defer to.Close()
		io.Copy(to, from)
	}()
	io.Copy(from, to)
}

// run sends a command as the user "admin", which it creates if needed. Grove does not manage that user.
func (p *pair) run(at *testservices.Database, command string, args ...any) string {
	p.Helper()
	s, err := login(p.T, at, "admin", "admin")
	if err != nil {
		if s, err = login(p.T, at, at.Username, at.Password); err == nil {
			err = s.do("ACL", "SETUSER", "admin", "on", ">admin", "~*", "&*", "+@all")
		}
	}
	if err != nil {
		p.Fatal(err)
	}
	defer s.Close()
	answer, err := s.Do(command, args...)
	if err != nil {
		p.Fatal(err)
	}
	text, _ := client.String(answer, nil)
	return text
}

func (p *pair) replicate(primary, replica *testservices.Database) {
	p.Helper()
	p.run(replica, "REPLICAOF", primary.Host, primary.Port)
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if strings.Contains(p.run(replica, "INFO", "replication"), "master_link_status:up") {
			return
		} else if time.Now().After(end) {
			p.Fatal("the replica does not connect")
		}
	}
}

// failover promotes the second server. The first one runs on by itself.
func (p *pair) failover() {
	p.run(p.second, "REPLICAOF", "NO", "ONE")
	p.present.Store(p.second)
	p.run(p.first, "CLIENT", "KILL", "TYPE", "normal")
}

// issued is a dynamic user.
type issued struct {
	name, password string
	lease          *engine.Lease
}

func (p *pair) issue() issued {
	p.Helper()
	rs, err := p.Do(engine.Read, "creds/r", nil)
	if err == nil {
		err = rs.Secret.Make(p.Context(), time.Now().Add(time.Hour))
	}
	if err != nil {
		p.Fatal(err)
	}
	internal, _ := json.Marshal(rs.Secret.Internal)
	return issued{rs.Data["username"].(string), rs.Data["password"].(string), &engine.Lease{Issued: p.Now, Internal: internal}}
}

// wantRevocation checks that a revocation fails with a text, or succeeds if that is empty.
func (p *pair) wantRevocation(u issued, text string) error {
	p.Helper()
	err := p.engine.Revoke(p.Context(), p.Request(engine.Write, "", engine.Values{}), u.lease)
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		p.Fatalf("revocation: got %v, want %q", err, text)
	}
	return err
}

func (p *pair) wantLogin(at *testservices.Database, name, password string, want bool) {
	p.Helper()
	if _, err := login(p.T, at, name, password); (err == nil) != want {
		p.Errorf("login of %s: got %v, want success: %v", name, err, want)
	}
}

func TestRevocationReachesTheFormerPrimary(t *testing.T) {
	p := newPair(t)
	beforeReplica := p.issue()
	p.replicate(p.first, p.second)
	users := []issued{beforeReplica, p.issue()}
	p.failover()
	for _, u := range users {
		p.wantRevocation(u, "has not reached it")
	}
	p.replicate(p.second, p.first)
	for _, u := range users {
		p.wantRevocation(u, "")
		p.wantLogin(p.first, u.name, u.password, false)
		p.wantRevocation(u, "")
	}
}

func TestOneStepForgetsAFormerPrimary(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	one, two := p.issue(), p.issue()
	p.failover()
	_, number, _ := strings.Cut(p.wantRevocation(one, "forget-address/c number=").Error(), "number=")
	p.Write("forget-address/c", engine.Values{"number": number})
	p.wantRevocation(one, "")
	p.wantRevocation(two, "")
}

func TestRestartEndsALeaseWithANoticeUnlessTheAccountMayAsk(t *testing.T) {
	p := newPair(t)
	u := p.issue()
	p.failover() // without replication, the second server is like the first one after a restart
	p.run(p.second, "ACL", "SETUSER", p.second.Username, "-info")
	p.Warns("config/c", nil, "+info")
	p.wantRevocation(u, "")
	p.wantRevocation(p.issue(), "")
	p.run(p.second, "ACL", "SETUSER", p.second.Username, "+info")
	p.wantRevocation(u, "")
	if got := u.lease.Notices; len(got) != 1 || !strings.Contains(got[0], "grant +info") {
		t.Errorf("got the notices %q, want one that asks for +info", got)
	}
}

func TestRevokedUserLeavesTheFileThatASentinelHasWritten(t *testing.T) {
	p := newPair(t)
	_, path, _ := strings.Cut(p.run(p.first, "INFO", "server"), "config_file:")
	path, _, _ = strings.Cut(path, "\r")
	wantSaved := func(u issued, want bool) {
		t.Helper()
		if text, err := os.ReadFile(path); err != nil || strings.Contains(string(text), u.name) != want {
			t.Errorf("got %q and %v, want %s in it: %v", text, err, u.name, want)
		}
	}
	live := p.issue()
	p.run(p.first, "CONFIG", "REWRITE")
	later := p.issue()
	p.wantRevocation(live, "")
	wantSaved(live, false)
	p.wantRevocation(later, "")
	wantSaved(later, false)

	p.run(p.first, "CONFIG", "RESETSTAT") // as if nobody had saved
	live = p.issue()
	p.wantRevocation(p.issue(), "")
	wantSaved(live, false)
}

// A server that has not created the user has loaded it from a file, whatever the lease knows about its home.
func TestRevokedUserLeavesTheFileOfAnotherServer(t *testing.T) {
	p := newPair(t)
	_, path, _ := strings.Cut(p.run(p.second, "INFO", "server"), "config_file:")
	path, _, _ = strings.Cut(path, "\r")
	moved, old := p.issue(), p.issue()
	old.lease.Issued = p.Now.Add(-time.Hour)
	old.lease.Internal = regexp.MustCompile(`,"home":\{.*?\}`).ReplaceAll(old.lease.Internal, nil)
	p.Write("config/c", engine.Values{"port": int64(p.second.Port), "password": p.second.Password})
	for _, u := range []issued{moved, old} {
		p.run(p.second, "ACL", "SETUSER", u.name, "on", ">"+u.password)
		p.run(p.second, "CONFIG", "REWRITE")
		p.run(p.second, "CONFIG", "RESETSTAT") // as after a restart
		p.wantRevocation(u, "")
		if text, err := os.ReadFile(path); err != nil || strings.Contains(string(text), u.name) {
			t.Errorf("got %q and %v, want a file without %s", text, err, u.name)
		}
	}
}

func TestRotatedPasswordsSurviveAFailover(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	p.run(p.first, "ACL", "SETUSER", "shared", "on", ">initial")
	p.run(p.second, "ACL", "SETUSER", "shared", "on", ">initial")
	p.run(p.first, "ACL", "SETUSER", "separate", "on", ">initial")
	p.run(p.second, "ACL", "SETUSER", "separate", "on", ">its own")
	for _, name := range []string{"shared", "separate"} {
		p.Write("static-roles/"+name, engine.Values{"db_name": "c", "username": name, "rotation_period": time.Hour})
	}
	p.Write("rotate-root/c", nil)
	p.Write("rotate-root/c", nil)
	p.failover()
	p.wantLogin(p.second, "shared", p.Must(engine.Read, "static-creds/shared", nil)["password"].(string), true)
	p.wantLogin(p.second, "shared", "initial", false)
	p.wantLogin(p.second, "separate", "its own", true)
	p.wantLogin(p.second, p.second.Username, p.second.Password, true)
	p.issue()
}
