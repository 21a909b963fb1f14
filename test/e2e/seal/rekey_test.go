package seal

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// rekeyRun is a rekey to two of three keys, which a test makes one request at a time.
type rekeyRun struct {
	steps []func() (grovetest.Response, error)
	keys  []string // the new ones, once the client has received them
}

func newRekeyRun(nd *grovetest.Node, present []string, verify bool) *rekeyRun {
	run, nonce := new(rekeyRun), ""
	step := func(path string, body func() map[string]any) {
		run.steps = append(run.steps, func() (grovetest.Response, error) {
			r, err := e2etest.Call(nd, "PUT", "sys/rekey/"+path, "", body())
			if len(keysOf(r)) > 0 {
				run.keys, nonce = keysOf(r), r.Text("verification_nonce")
			} else if r.Status == 200 {
				nonce = r.Text("nonce")
			}
			return r, err
		})
	}
	step("init", func() map[string]any {
		return map[string]any{"secret_shares": 3, "secret_threshold": 2, "require_verification": verify}
	})
	for i := range 2 {
		step("update", func() map[string]any { return map[string]any{"key": present[i], "nonce": nonce} })
	}
	for i := 0; verify && i < 2; i++ {
		step("verify", func() map[string]any { return map[string]any{"key": run.keys[i], "nonce": nonce} })
	}
	return run
}

// play repeats a step that finds no leader.
func (c *cluster) play(steps []func() (grovetest.Response, error)) {
	c.T.Helper()
	for i, step := range steps {
		var r grovetest.Response
		var err error
		c.Await("a step of the rekey finds a leader", func() bool { r, err = step(); return r.Status != 503 })
		if err != nil || r.Status != 200 {
			c.T.Fatalf("step %d of the rekey: got %v %d %s, want 200", i+1, err, r.Status, r.Raw)
		}
	}
}

// rekey returns the new keys once they are active.
func (c *cluster) rekey(nd *grovetest.Node, present []string, verify bool) []string {
	c.T.Helper()
	run := newRekeyRun(nd, present, verify)
	c.play(run.steps)
	c.awaitOnlyKeys(run.keys)
	return run.keys
}

// awaitOnlyKeys waits until no other keys open the disks of the running nodes. A rekey waits only briefly
// for each of them.
func (c *cluster) awaitOnlyKeys(keys []string) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		c.Await("only the new keys open "+nd.Name, func() bool {
			return !nd.Running() || opens(nd, keys) && len(pki.Envelope(nd.Data()).KeySets()) == 1
		})
	}
}

// opens reports whether the disk of a node lists the keys.
func opens(nd *grovetest.Node, keys []string) bool {
	if len(keys) == 0 {
		return false
	}
	share, err := shamir.Parse(keys[0])
	return err == nil && slices.ContainsFunc(pki.Envelope(nd.Data()).KeySets(), func(set fsm.UnsealKeySet) bool {
		return set.Lists(share.Fingerprint())
	})
}

// recoverFromRekey kills all nodes, and unseals each with the new keys if the client has got them and the
// node takes them, and else with the old ones. It returns the keys of the cluster afterwards.
func (c *cluster) recoverFromRekey(old, received []string) []string {
	c.T.Helper()
	c.Kill()
	keys := old
	c.Restart(c.Nodes...)
	for _, nd := range c.Nodes {
		if opens(nd, received) {
			keys = received
			c.unsealWhenAsked(nd, received)
		} else {
			c.unsealWhenAsked(nd, old)
		}
	}
	c.wantKeptSecret()
	c.AwaitVoters(len(c.Nodes))
	if len(received) > 0 && c.isPresentKey(received[0]) { // the log may have had the rekey before any disk
		keys = received
	}
	c.Await("one set of keys opens all nodes", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(nd *grovetest.Node) bool {
			return !opens(nd, keys) || !slices.Equal(keys, old) && opens(nd, old)
		})
	})
	return keys
}

// isPresentKey reports whether the cluster accepts a key for a rekey.
func (c *cluster) isPresentKey(key string) bool {
	nd := c.Nodes[0]
	nonce := c.AwaitStatus(200, nd, "PUT", "sys/rekey/init", "", map[string]any{"secret_shares": 1}).Text("nonce")
	var r grovetest.Response
	c.Await("the key is judged", func() bool {
		r, _ = e2etest.Call(nd, "PUT", "sys/rekey/update", "", map[string]any{"key": key, "nonce": nonce})
		return r.Status == 200 || r.Status == 400
	})
	c.AwaitStatus(204, nd, "DELETE", "sys/rekey/init", "", nil)
	return r.Status == 200
}

// TestRekeySurvivesKillsBetweenRequests kills all nodes after each request of a rekey.
func TestRekeySurvivesKillsBetweenRequests(t *testing.T) {
	t.Parallel()
	c, keys := startSealed(t, 1)
	for _, verify := range []bool{false, true} {
		for done := 1; done <= len(newRekeyRun(nil, nil, verify).steps); done++ {
			run := newRekeyRun(c.Nodes[0], keys, verify)
			c.play(run.steps[:done])
			want := keys
			if done == len(run.steps) {
				want = run.keys
			}
			if keys = c.recoverFromRekey(keys, run.keys); !slices.Equal(keys, want) {
				t.Fatalf("verification %t, %d requests: the wrong set of keys works", verify, done)
			}
		}
	}
}

// TestRekeySurvivesKillsAtEachWrite kills the leader at its writes to the disk during the last request,
// before the client has a response. The other nodes die right afterwards.
func TestRekeySurvivesKillsAtEachWrite(t *testing.T) {
	t.Parallel()
	if exec.Command("strace", "-o", os.DevNull, "true").Run() != nil {
		t.Skip("NO STRACE: kills inside of a rekey are NOT tested")
	}
	for _, size := range []int{1, 3} {
		for _, verify := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d nodes, verification %t", size, verify), func(t *testing.T) {
				t.Parallel()
				c, keys := startSealed(t, size)
				for _, point := range killPoints {
					nd := c.AwaitLeader()
					run := newRekeyRun(nd, keys, verify)
					last := len(run.steps) - 1
					c.play(run.steps[:last])
					tracer := c.killAt(nd, point)
					answered := false
					c.Await("the node is killed at "+point.name, func() bool {
						if !answered { // the node may die before it answers, or find no leader
							r, _ := run.steps[last]()
							answered = r.Status == 200
						}
						return !nd.Running()
					})
					tracer.Wait()
					old := keys
					keys = c.recoverFromRekey(old, run.keys)
					t.Logf("killed at %s: the client has new keys: %t; they are active: %t", point.name,
						run.keys != nil, keys[0] != old[0])
				}
			})
		}
	}
}

// killPoint is the first call of a system call.
type killPoint struct {
	name, call string
	file       string // in the data directory; "" for any
}

var killPoints = []killPoint{
	{name: "the sync of the log", call: "/^f(data)?sync$"},
	{name: "the change of the credentials", call: "/^rename", file: "credentials.json"},
	{name: "the sync after that change", call: "fsync", file: "."},
}

// tracedPaths returns the arguments with which strace selects a file of the data directory. A node names the
// file through the descriptor of the directory, whose number is not known in advance.
func tracedPaths(file string) (args []string) {
	for fd := 3; fd < 64; fd++ {
		args = append(args, "-P", fmt.Sprintf("/proc/self/fd/%d/%s", fd, file))
	}
	return args
}

// killAt attaches strace, which kills the node at a system call.
func (c *cluster) killAt(nd *grovetest.Node, p killPoint) *exec.Cmd {
	c.T.Helper()
	args := []string{"-f", "-o", os.DevNull, "-p", strconv.Itoa(nd.PID()), "-e", "trace=" + p.call, "-e",
		"inject=" + p.call + ":signal=KILL"}
	if p.file != "" {
		args = append(args, "-P", filepath.Join(nd.Data(), p.file))
	}
	if p.file != "" && p.file != "." {
		args = append(args, tracedPaths(p.file)...)
	}
	tracer := exec.CommandContext(c.T.Context(), "strace", args...)
	messages, err := tracer.StderrPipe()
	if err == nil {
		err = tracer.Start()
	}
	if err != nil {
		c.T.Fatal(err)
	}
	if line, err := bufio.NewReader(messages).ReadString('\n'); !strings.Contains(line, "attached") {
		c.T.Fatalf("strace: got %q (%v), want it attached", line, err)
	}
	go io.Copy(io.Discard, messages)
	return tracer
}

// TestRekeyWithAStoppedFollower checks that such a node needs the old keys once, and then the new ones.
func TestRekeyWithAStoppedFollower(t *testing.T) {
	t.Parallel()
	c, old := startSealed(t, 3)
	leader := c.AwaitLeader()
	stopped := c.Nodes[(slices.Index(c.Nodes, leader)+1)%3]
	stopped.Kill()
	command := func(want string, args ...string) (fields map[string]any) {
		out := c.WantOutput(leader, 0, want, append([]string{"operator", "rekey", "-format=json"}, args...)...)
		if err := json.NewDecoder(strings.NewReader(out[strings.Index(out, "{"):])).Decode(&fields); err != nil {
			t.Fatalf("%v: got %q: %v", args, out, err)
		}
		return fields
	}
	c.WantOutput(leader, 2, "-lost-keys", "operator", "rekey")
	nonce := fmt.Sprint("-nonce=", command("", "-init", "-verify", "-key-shares=2")["nonce"])
	command("", nonce, old[0])
	c.WantOutput(leader, 2, "already been provided", "operator", "rekey", nonce, old[0])
	c.WantOutput(leader, 2, "incorrect nonce", "operator", "rekey", "-nonce=other", old[1])
	result := command("", nonce, old[1])
	keys := strings.Fields(strings.Trim(fmt.Sprint(result["keys"]), "[]"))
	nonce = fmt.Sprint("-nonce=", result["verification_nonce"])
	c.WantOutput(leader, 2, "invalid key", "operator", "rekey", "-verify", nonce, old[0])
	command("", "-verify", nonce, keys[0])
	out := c.WantOutput(leader, 0, "keep the old keys: ", "operator", "rekey", "-verify", nonce, keys[1])
	if !strings.Contains(out, stopped.Name) { // a slow node is named, too
		t.Errorf("got %q, want the name %s", out, stopped.Name)
	}
	c.awaitOnlyKeys(keys)

	c.Kill()
	c.Restart(c.Nodes...)
	for _, nd := range c.Nodes {
		right, wrong := keys, old
		if nd == stopped {
			right, wrong = old, keys
		}
		c.AwaitStatus(400, nd, "PUT", "sys/unseal", "", map[string]any{"key": wrong[0]})
		c.unsealWhenAsked(nd, right)
	}
	c.wantKeptSecret()
	c.Await("the follower has the new keys", func() bool { return opens(stopped, keys) && !opens(stopped, old) })
	c.restartSealed(keys, stopped)
	c.AwaitVoters(3)

	keys = e2etest.UnsealKeysIn(c.WantOutput(stopped, 0, "unseal a node after each start", "operator", "rekey", "-lost-keys",
		"-key-shares=2"))
	c.awaitOnlyKeys(keys)
	c.restartSealed(keys, c.Nodes...)
	c.wantKeptSecret()
}

// TestRekeyNeverDiscardsTheSeal tries the flags with which a command would not print the new keys.
func TestRekeyNeverDiscardsTheSeal(t *testing.T) {
	t.Parallel()
	c, keys := startSealed(t, 1)
	nd := c.Nodes[0]
	c.WantOutput(nd, 2, "cannot be wrapped", "operator", "rekey", "-lost-keys", "-wrap-ttl=5m")
	c.WantOutput(nd, 1, "would discard", "operator", "rekey", "-lost-keys", "-field=keys_b64")
	nonce := "-nonce=" + strings.TrimSpace(c.WantOutput(nd, 0, "", "operator", "rotate-keys", "-init", "-field=nonce"))
	c.WantOutput(nd, 0, "1/2", "operator", "rotate-keys", nonce, keys[0])
	c.WantOutput(nd, 2, "cannot be wrapped", "operator", "rotate-keys", "-wrap-ttl=5m", nonce, keys[1])
	c.WantOutput(nd, 0, "Key 5", "operator", "rotate-keys", nonce, keys[1])
}

// TestRekeyAfterARestore replaces the keys that seal a node before those of the snapshot are adopted.
func TestRekeyAfterARestore(t *testing.T) {
	t.Parallel()
	old := start(t, 1) // without a seal, so that the restore does not wait for the keys
	old.storeKeptSecret()
	snapshotKeys := e2etest.UnsealKeysIn(old.WantOutput(old.Nodes[0], 0, "", "operator", "rekey", "-key-shares=2"))
	file := filepath.Join(t.TempDir(), "backup.snap")
	old.WantOutput(old.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", file)
	old.Kill()
	c, _ := startSealed(t, 1)
	nd := c.Nodes[0]
	c.WantOutput(nd, 0, "SEALED DATA", "operator", "raft", "snapshot", "restore", "-force", file)
	c.Root = old.Root
	c.WantOutput(nd, 2, "-lost-keys", "operator", "rekey", "-field=n")

	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "Any 2 of", "operator", "rekey", "-lost-keys", "-key-shares=2"))
	c.restartSealed(keys, nd)
	c.awaitOnlyKeys(keys)
	c.unseal(nd, snapshotKeys[:2]...)
	c.restartSealed(keys, nd)
	c.wantKeptSecret()
}

// TestRekeyWhileTheSealedMemberIsDown checks that the other members know of its seal.
func TestRekeyWhileTheSealedMemberIsDown(t *testing.T) {
	t.Parallel()
	c, _, _ := startMigrated(t, 3)
	c.Nodes[0].Kill()
	nd := c.Nodes[1]
	for method, want := range map[string]string{"PUT": "-lost-keys", "DELETE": "remove that seal"} {
		var r grovetest.Response
		c.Await("an answer with a leader", func() bool {
			r, _ = e2etest.Call(nd, method, "sys/grove/unseal-keys", c.Root, map[string]any{"secret_shares": 1})
			return r.Status != 503
		})
		if r.Status != 400 || !strings.Contains(r.Raw, want) {
			t.Errorf("%s: got %d %s, want 400 and %q", method, r.Status, r.Raw, want)
		}
	}
}

// TestPlainRekeyWithAnAttemptInProgress checks which clusters take the command for a step of the attempt.
func TestPlainRekeyWithAnAttemptInProgress(t *testing.T) {
	t.Parallel()
	attempt, prompt := map[string]any{"secret_shares": 1}, "New shares: 1\nNew threshold: 1"
	c := start(t, 1)
	c.WantOutput(c.Nodes[0], 0, "Any 3 of", "operator", "rekey")
	c.Expect(200, c.Nodes[0], "PUT", "sys/rekey/init", "", attempt)
	c.WantOutput(c.Nodes[0], 0, "Any 3 of", "operator", "rekey")
	c.WantOutput(c.Nodes[0], 1, prompt, "operator", "rekey", "-target=recovery", "-non-interactive")

	c, _ = startSealed(t, 1)
	c.Expect(200, c.Nodes[0], "PUT", "sys/rekey/init", "", attempt)
	c.WantOutput(c.Nodes[0], 1, prompt, "operator", "rekey", "-non-interactive")
}
