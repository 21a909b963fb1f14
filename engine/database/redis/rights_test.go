package redis

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/testservices"
)

// joinCluster restarts a server as a node of a Redis Cluster.
func joinCluster(t *testing.T, at *testservices.Database) {
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	at.Stop()
	at.AppendFile(t, "conf", fmt.Sprintf("cluster-enabled yes\ncluster-port %d\n", port))
	at.Restart(t)
}

// configFile returns the path of a server's configuration.
func configFile(t *testing.T, at *testservices.Database) string {
	s, err := login(t, at, at.Username, at.Password)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := client.String(s.Do("INFO", "server"))
	return info{text}.field("config_file")
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// restartWith restarts a server with another configuration, and returns the earlier one.
func restartWith(t *testing.T, at *testservices.Database, settings string) (earlier string) {
	path := configFile(t, at)
	earlier = readFile(t, path)
	at.Stop()
	if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	at.Restart(t)
	return earlier
}

// useConfigFile restarts a server with its users in the configuration, and returns the earlier configuration.
func useConfigFile(t *testing.T, at *testservices.Database) (earlier string) {
	user := fmt.Sprintf("user %s on >%s +@all", at.Username, at.Password)
	return restartWith(t, at, strings.Replace(readFile(t, configFile(t, at)), "aclfile users", user, 1))
}

// breakACLFile makes ACL SAVE fail, even for root.
func breakACLFile(t *testing.T, at *testservices.Database) {
	if err := os.RemoveAll(filepath.Dir(configFile(t, at))); err != nil {
		t.Fatal(err)
	}
}

func TestMissingRights(t *testing.T) {
	const ofTheGuide = "+acl +ping +info"
	noACLFile := func(t *testing.T, at *testservices.Database) { useConfigFile(t, at) }
	for name, c := range map[string]struct {
		prepare func(*testing.T, *testservices.Database)
		rights  string
		want    string
	}{
		"the rights of the guide":     {nil, ofTheGuide, ""},
		"no right to ask":             {nil, "+acl +ping", "+info"},
		"no right to delete":          {nil, ofTheGuide + " -acl|deluser", "acl|deluser"},
		"no right to save":            {nil, ofTheGuide + " -acl|save", "+acl|save"},
		"a file that is not writable": {breakACLFile, ofTheGuide, "writable"},
		"no ACL file":                 {noACLFile, "+@all", "set aclfile"},
		"a broad account":             {noACLFile, "+@all -@admin +acl +config +info", "set aclfile"},
		"the right to rewrite":        {noACLFile, ofTheGuide + " +config|rewrite", ""},
		"no right to rewrite":         {noACLFile, ofTheGuide, "+config|rewrite"},
		"no ACL file or right to ask": {noACLFile, "+acl +ping", "grant +info"},
		"a Redis Cluster":             {joinCluster, ofTheGuide, "Redis Cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			at := testservices.NewRedis(t, false)
			if c.prepare != nil {
				c.prepare(t, at)
			}
			admin, err := login(t, at, at.Username, at.Password)
			if err != nil {
				t.Fatal(err)
			}
			if err := admin.do("ACL", client.Args{"SETUSER", "keeper", "on", ">tulip"}.AddFlat(strings.Fields(c.rights))...); err != nil {
				t.Fatal(err)
			}
			db, err := New().Open(&database.Connection{Username: "keeper", Password: "tulip", Values: values(at.Host, at.Port)})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			got := strings.Join(db.(database.RightsChecker).MissingRights(t.Context()), "\n")
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestMissingRightsAtAReplica(t *testing.T) {
	p := newPair(t)
	p.replicate(p.first, p.second)
	p.run(p.second, "ACL", "SETUSER", p.second.Username, "-acl|save")
	p.Warns("config/c", nil, "cannot revoke users at "+p.second.Addr())
}
