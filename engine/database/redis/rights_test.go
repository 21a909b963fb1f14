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

// useACLFile restarts a server with its users in a file of their own.
func useACLFile(t *testing.T, at *testservices.Database) {
	path := configFile(t, at)
	at.Stop()
	at.AppendFile(t, "users", fmt.Sprintf("user %s on >%s +@all\n", at.Username, at.Password))
	settings := fmt.Sprintf("bind %s\naclfile %s\n", at.Host, filepath.Join(filepath.Dir(path), "users"))
	if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	at.Restart(t)
}

// breakConfigFile makes CONFIG REWRITE fail, even for root.
func breakConfigFile(t *testing.T, at *testservices.Database) {
	if err := os.RemoveAll(filepath.Dir(configFile(t, at))); err != nil {
		t.Fatal(err)
	}
}

func TestMissingRights(t *testing.T) {
	const ofTheGuide = "+acl +ping +info +config|rewrite"
	for name, c := range map[string]struct {
		prepare func(*testing.T, *testservices.Database)
		rights  string
		want    string
	}{
		"the rights of the guide":      {nil, ofTheGuide, ""},
		"no right to rewrite":          {nil, "+acl +ping +info", "+config|rewrite"},
		"no right to ask":              {nil, "+acl +ping +config|rewrite", "+info"},
		"no right to delete":           {nil, ofTheGuide + " -acl|deluser", "acl|deluser"},
		"a file that is not writable":  {breakConfigFile, ofTheGuide, "writable"},
		"an ACL file":                  {useACLFile, "+acl +ping +info", ""},
		"no right to save an ACL file": {useACLFile, ofTheGuide + " -acl|save", "acl|save"},
		"a Redis Cluster":              {joinCluster, ofTheGuide, "Redis Cluster"},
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
	p.run(p.second, "ACL", "SETUSER", p.second.Username, "-config")
	p.Warns("config/c", nil, "cannot revoke users at "+p.second.Addr())
}
