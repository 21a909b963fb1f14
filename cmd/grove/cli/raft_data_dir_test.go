package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// memberDirectory returns a directory with the identity and the votes of a member.
func memberDirectory(t *testing.T) string {
	return cmdtest.WriteFiles(t, map[string]string{
		"grove.json": `{"format_version": 1, "node_id": "a", "cluster_id": "c", "cluster_address": "a:8201"}`,
		"raft.db":    "votes",
	})
}

func TestWritePeers(t *testing.T) {
	t.Parallel()
	dir := memberDirectory(t)
	r := runCLI(t.Context(), nil, "", "operator", "raft", "write-peers", "-data-dir="+dir, "a=a:8201", "b=b:8201")
	got, err := os.ReadFile(filepath.Join(dir, "raft", "peers.json"))
	want := `[{"id":"a","address":"a:8201","non_voter":false},{"id":"b","address":"b:8201","non_voter":false}]`
	if r.code != 0 || string(got) != want {
		t.Fatalf("got %s, %v (%s), want %s", got, err, r.errOut, want)
	}
	if want := cluster.PeersChecksum(dir); !strings.Contains(r.out, want) {
		t.Errorf("got %q, want the checksum %s", r.out, want)
	}
}

func TestCommandsForAStoppedNodeRefuseSlips(t *testing.T) {
	t.Parallel()
	member, running, empty := memberDirectory(t), memberDirectory(t), t.TempDir()
	lock, err := cluster.LockDataDir(running)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	for _, c := range []struct{ args, dir, want string }{
		{"write-peers a", member, "want NODE-ID=HOST:PORT"},
		{"write-peers b=b:8201", member, "is not in the list"},
		{"write-peers a=a:8200", member, "its cluster address is a:8201"},
		{"write-peers a=https://a:8201", member, "not the host:port"},
		{"write-peers a=a:8201 a=b:8201", member, "listed twice"},
		{"write-peers a=a:8201", empty, "only on the survivors"},
		{"write-peers a=a:8201", running, "in use by another process"},
		{"set-aside", running, "in use by another process"},
		{"set-aside", empty, "has no files of a node"},
		{"set-aside", filepath.Join(empty, "misspelled"), "no such file"},
		{"set-aside", "", "either -config or -data-dir"},
		{"set-aside -config=/etc/grove", member, "either -config or -data-dir"},
	} {
		r := runCLI(t.Context(), nil, "", append(strings.Fields("operator raft "+c.args), "-data-dir="+c.dir)...)
		if r.code == 0 || !strings.Contains(r.errOut, c.want) {
			t.Errorf("%s: got code %d and %q, want a refusal with %q", c.args, r.code, r.errOut, c.want)
		}
	}
	for dir, want := range map[string]int{member: 2, running: 2, empty: 0} {
		if files, err := os.ReadDir(dir); len(files) != want {
			t.Errorf("got the files %v, %v, want the former %d", files, err, want)
		}
	}
}
