package redis

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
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

func TestOtherServersDoNotStandInForTheHome(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	u := p.issue()
	p.run(p.first, "ACL", "SAVE")
	p.run(p.second, "ACL", "SETUSER", u.name, "on") // as if an operator had copied the file
	added := testservices.NewRedis(t, false)
	p.run(added, "CONFIG", "SET", "masteruser", "admin", "masterauth", "admin")
	p.failover()
	p.first.Stop()
	p.replicate(p.second, added)
	p.wantRevocation(u, "has not reached it")

	p.first.Restart(t)
	p.run(p.first, "CONFIG", "SET", "masteruser", "admin", "masterauth", "admin")
	p.replicate(p.second, p.first)
	p.wantLogin(p.first, u.name, u.password, true)
	p.wantRevocation(u, "forget-address") // nothing identifies the restarted home, but it has lost the user
	p.restart(p.first)
	p.wantLogin(p.first, u.name, u.password, false)
}

func TestRevocationStaysOpenUntilTheServerHasAnACLFile(t *testing.T) {
	p := newPair(t)
	original := useConfigFile(t, p.first)
	u := p.issue()
	p.run(p.first, "CONFIG", "REWRITE")
	p.wantRevocation(u, "set aclfile")
	p.wantLogin(p.first, u.name, u.password, false)
	restartWith(t, p.first, original)
	p.wantRevocation(u, "")
}

func TestRevocationRewritesTheConfigurationWithThatRight(t *testing.T) {
	p := newPair(t)
	useConfigFile(t, p.first)
	p.run(p.first, "ACL", "SETUSER", p.first.Username, "-@all", "+acl", "+ping", "+info", "+config|rewrite")
	u := p.issue()
	p.run(p.first, "CONFIG", "REWRITE")
	p.wantRevocation(u, "")
	p.restart(p.first)
	p.wantLogin(p.first, u.name, u.password, false)
}

func TestConfigurationFileStaysAsItIs(t *testing.T) {
	p := newPair(t)
	useConfigFile(t, p.first)
	path := configFile(t, p.first)
	before := readFile(t, path)
	p.Warns("config/c", nil, "set aclfile")
	p.Write("rotate-root/c", nil)
	p.wantRevocation(p.issue(), "set aclfile")
	if after := readFile(t, path); after != before {
		t.Errorf("got the configuration %q, want %q", after, before)
	}
}

func TestOneStepForgetsAFormerPrimary(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	one, two := p.issue(), p.issue()
	p.failover()
	p.forgetAsTold(one)
	p.wantRevocation(two, "")
}

// forgetAsTold runs the command from the error of a revocation, which then succeeds.
func (p *pair) forgetAsTold(u issued) {
	p.Helper()
	p.Write("forget-address/c", p.askedToForget(u))
	p.wantRevocation(u, "")
}

// askedToForget returns the fields of the command in the error of a revocation.
func (p *pair) askedToForget(u issued) engine.Values {
	p.Helper()
	message := p.wantRevocation(u, "forget-address/c number=").Error()
	return engine.Values{"number": message[strings.LastIndex(message, "=")+1:]}
}

func (p *pair) wantRefusalToForget(fields engine.Values, text string) {
	p.Helper()
	if _, err := p.Do(engine.Write, "forget-address/c", fields); !strings.Contains(fmt.Sprint(err), text) {
		p.Errorf("forget-address: got %v, want %q", err, text)
	}
}

func TestRunningServerIsNotForgotten(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	u := p.issue()
	p.failover()
	fields := p.askedToForget(u)
	p.replicate(p.second, p.first)
	p.wantRefusalToForget(fields, "reaches that server again")
	p.wantRevocation(u, "")
	p.wantLogin(p.first, u.name, u.password, false)
}

func TestNothingIsForgottenWhileAReplicaIsOutOfReach(t *testing.T) {
	for want, hide := range map[string]func(*pair){
		"repair that": func(p *pair) { p.run(p.first, "ACL", "SETUSER", p.first.Username, "off") },
		"lacks +info": func(p *pair) { p.run(p.first, "ACL", "SETUSER", p.first.Username, "-info") },
		"one server":  func(p *pair) { p.run(p.first, "CONFIG", "SET", "replica-announce-port", p.second.Port) },
	} {
		t.Run(want, func(t *testing.T) {
			p := newPair(t)
			u, _ := p.restartWithUsers()
			p.failover()
			fields := p.askedToForget(u)
			hide(p)
			p.replicate(p.second, p.first)
			p.wantRefusalToForget(fields, want)
		})
	}
}

func TestSingleSuccessorDoesNotCountAsALoneServer(t *testing.T) {
	p := newPair(t)
	one, two := p.restartWithUsers()
	p.second.Stop()
	p.run(p.first, "CLIENT", "KILL", "TYPE", "replica")
	p.forgetAsTold(one)
	p.second.Restart(t)
	p.failover()
	p.wantRevocation(two, "has not reached it")
}

// restartWithUsers returns two users of a primary that has restarted with them, and has its replica again.
func (p *pair) restartWithUsers() (one, two issued) {
	p.replicate(p.first, p.second)
	one, two = p.issue(), p.issue()
	p.run(p.first, "ACL", "SAVE")
	p.restart(p.first)
	p.run(p.first, "CONFIG", "SET", "masteruser", "admin", "masterauth", "admin", "repl-diskless-sync-delay", 0)
	p.run(p.second, "REPLICAOF", "NO", "ONE")
	p.replicate(p.first, p.second)
	return one, two
}

func TestRevocationWaitsForARestartedServerThatWasForgotten(t *testing.T) {
	p := newPair(t)
	one, two := p.restartWithUsers()
	p.forgetAsTold(one)
	p.failover()
	p.wantRevocation(two, "has not reached it")
	p.replicate(p.second, p.first)
	p.wantRevocation(two, "")
	p.wantLogin(p.first, two.name, two.password, false)
}

func TestSuccessorCanBeForgottenToo(t *testing.T) {
	p := newPair(t)
	one, two := p.restartWithUsers()
	p.forgetAsTold(one)
	p.failover()
	p.first.Stop()
	p.forgetAsTold(two)
}

func TestForgettingARestartedServerKeepsAnEarlierAddress(t *testing.T) {
	for name, retire := range map[string]func(*pair){
		"deleted": func(p *pair) { p.Must(engine.Delete, "config/c", nil) },
		"moved": func(p *pair) {
			other := testservices.NewRedis(p.T, false)
			p.Write("config/c", engine.Values{"host": other.Host, "port": int64(other.Port), "password": other.Password})
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			one, two := p.restartWithUsers()
			retire(p)
			p.forgetAsTold(one)
			p.wantRevocation(two, "")
			p.wantLogin(p.first, two.name, two.password, false)
		})
	}
}

func TestLeaseOfAMissingUserStaysUntilTheAccountMayAsk(t *testing.T) {
	p := newPair(t)
	u := p.issue()
	p.failover() // without replication, the second server is like the first one after a restart
	p.run(p.second, "ACL", "SETUSER", p.second.Username, "-info")
	p.wantRevocation(u, "grant +info")
	p.wantRevocation(p.issue(), "")
	p.run(p.second, "ACL", "SETUSER", p.second.Username, "+info")
	p.wantRevocation(u, "")
}

// restart ends a server without a save, and starts it with its files.
func (p *pair) restart(at *testservices.Database) {
	at.Stop()
	at.Restart(p.T)
}

func TestRevokedUserStaysGoneAfterARestart(t *testing.T) {
	for name, disturb := range map[string]func(*pair){
		"saved":                        func(*pair) {},
		"with statistics that are new": func(p *pair) { p.run(p.first, "CONFIG", "RESETSTAT") },
		"loaded at a restart":          func(p *pair) { p.restart(p.first) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			var users []issued
			for range 2 * maxConnections {
				users = append(users, p.issue())
			}
			p.run(p.first, "ACL", "SAVE")
			disturb(p)
			var revocations sync.WaitGroup
			for _, u := range users {
				request := p.Request(engine.Write, "", engine.Values{})
				revocations.Go(func() {
					if err := p.engine.Revoke(p.Context(), request, u.lease); err != nil {
						t.Error(err)
					}
				})
			}
			revocations.Wait()
			p.restart(p.first)
			for _, u := range users {
				p.wantLogin(p.first, u.name, u.password, false)
			}
		})
	}
}

func TestRevocationStaysOpenUntilTheUsersAreSaved(t *testing.T) {
	p := newPair(t)
	u := p.issue()
	p.run(p.first, "ACL", "SAVE")
	p.restart(p.first) // the server is no longer the home, and a second attempt finds no user
	p.run(p.first, "ACL", "SETUSER", p.first.Username, "-acl|save")
	for range 2 {
		p.wantRevocation(u, "+acl|save")
		p.wantLogin(p.first, u.name, u.password, false)
	}
	p.issue()
	p.run(p.first, "ACL", "SETUSER", p.first.Username, "+acl|save")
	p.wantRevocation(u, "")
	p.restart(p.first)
	p.wantLogin(p.first, u.name, u.password, false)
}

func TestRevocationStaysOpenWhileAReplicaCannotSave(t *testing.T) {
	p := newPair(t)
	u := p.issue()
	u.lease.Internal = regexp.MustCompile(`,"home":\{.*?\}`).ReplaceAll(u.lease.Internal, nil) // as in earlier releases
	p.failover()
	p.replicate(p.second, p.first)
	p.run(p.first, "ACL", "SETUSER", p.first.Username, "-acl|save")
	p.wantRevocation(u, "cannot save the users")
}

func TestAnotherNodeOfARedisClusterEndsNoLease(t *testing.T) {
	p := newPair(t)
	joinCluster(t, p.first)
	joinCluster(t, p.second)
	u := p.issue()
	p.present.Store(p.second)
	p.wantRevocation(u, "another node of a Redis Cluster")
	p.present.Store(p.first)
	p.run(p.second, "CLIENT", "KILL", "TYPE", "normal")
	p.wantRevocation(u, "")
	p.wantLogin(p.first, u.name, u.password, false)
}

func TestRotatedPasswordsSurviveRestartsAndAFailover(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	p.run(p.first, "ACL", "SETUSER", "app", "on", ">initial")
	p.run(p.second, "ACL", "SETUSER", "app", "on", ">outdated") // the replica has missed a rotation
	p.Write("static-roles/app", engine.Values{"db_name": "c", "username": "app", "rotation_period": time.Hour})
	p.Write("rotate-root/c", nil)
	p.Write("rotate-root/c", nil)
	password := p.Must(engine.Read, "static-creds/app", nil)["password"].(string)
	for _, at := range []*testservices.Database{p.first, p.second} {
		p.restart(at)
		p.wantLogin(at, "app", password, true)
		p.wantLogin(at, "app", "outdated", false)
		p.wantLogin(at, at.Username, at.Password, false)
	}
	p.failover()
	p.issue()
}
