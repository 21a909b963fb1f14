package seal

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/s3test"
)

// TestRunbooks takes one cluster through all five runbooks, as the administrator of the production guide. The test
// plays the part of systemd.
func TestRunbooks(t *testing.T) {
	t.Parallel()
	store := s3test.Start(t)
	a, b, fresh := newCluster(t, 3), startWithStore(t, store), newCluster(t, 1)
	survivor := a.Nodes[0]
	for _, c := range []*cluster{a, fresh} {
		for _, nd := range c.Nodes {
			nd.Env = append(nd.Env, store.Environment()...)
		}
	}
	a.Restart(a.Nodes...)
	a.Initialize()
	keysOfA := e2etest.UnsealKeysIn(a.WantOutput(survivor, 0, "", "operator", "rekey"))
	keysOfB := e2etest.UnsealKeysIn(b.WantOutput(b.Nodes[0], 0, "", "operator", "rekey"))
	a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{"has_standby": true}))
	b.Write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": keysOfA[:3]}))
	a.SwitchToAdministrator()
	service := a.Create(survivor, a.Root, map[string]any{"policies": []string{"default"}, "display_name": "shop"})
	wantService := func(status int, c *cluster) {
		t.Helper()
		c.Expect(status, c.Nodes[0], "GET", "auth/token/lookup-self", service, nil)
	}

	replacements := []string{
		"sudo systemctl", ":", "sudo -u grove ", "", "sudo ", "",
		"/var/lib/grove", "$data", "grove1", survivor.Name, "grove3", a.Nodes[2].Name,
		"10.0.0.1:8201", fmt.Sprint("127.0.0.1:", survivor.Port()+1),
		"example-archive/production", store.Bucket + "/site", "eu-central-1", "us-east-1",
		"https://grove.a.example.com:8200", survivor.URL, "https://grove.b.example.com:8200", b.Nodes[0].URL,
		"https://grove.new.example.com:8200", fresh.Nodes[0].URL, "https://10.0.0.3:8200", a.Nodes[2].URL,
		"VAULT_TOKEN=$root_of_b", "VAULT_TOKEN=${root_of_b:?}", // earlier releases have the first form
	}
	p := a.OpenPage("docs/runbooks.md", replacements...)
	lostNode := p // earlier releases have this runbook on the same page
	if !strings.Contains(e2etest.ReadManual(t, "docs/runbooks.md"), "On the new machine") {
		lostNode = a.OpenPage("docs/replace-a-machine.md", replacements...)
	}
	p.Env = append(append(p.Env, store.Environment()...), "admin_of_a="+a.Root, "root_of_b="+b.Root, "an_old_token="+service)
	if e2etest.ReleaseFolder() != "" {
		p.Env = append(p.Env, "root_of_a="+a.Root) // the name of admin_of_a in release 0.7.0
	}
	for _, file := range []string{"keys-of-b.txt", "old-keys.txt"} {
		p.WriteFile(file, strings.Join(keysOfB[:3], "\n"))
	}

	// A mistake.
	a.WantOutput(survivor, 0, "", "token", "revoke", `-filter=display_name == "token-shop"`, "-yes")
	wantService(403, a)
	p.Env = append(p.Env, "ID="+regexp.MustCompile(`[0-9a-f-]{36}`).FindString(a.WantOutput(survivor, 0, "", "undo")))
	p.Run("grove undo")
	wantService(200, a)

	// A lost node. The loops of earlier releases can end before the successor has joined.
	wantWaiting := func() {
		t.Helper()
		once := strings.Replace(lostNode.Example("autopilot state"), "sleep 1", "echo waiting; break", 1)
		if out := p.RunScript(once); !strings.Contains(out, "waiting") && e2etest.ReleaseFolder() == "" {
			t.Errorf("the loop has ended before the node has joined: %s", out)
		}
	}
	a.AwaitVoters(3)
	lostNode.Run("autopilot state")
	a.Nodes[2].Kill()
	wantWaiting() // the others list the lost node as a healthy voter for some seconds
	lostNode.Env = append(lostNode.Env, "data="+filepath.Clean(a.Nodes[2].Data()))
	lostNode.Run("On the new machine")
	a.Restart(a.Nodes[2])
	lostNode.Run("autopilot state")
	a.AwaitVoters(3)

	// A lost quorum. The lookup lets the survivor catch up.
	wantService(200, a)
	a.Kill()
	p.Env = append(p.Env, "data="+survivor.Data())
	p.Run("On each survivor")
	a.Restart(survivor)
	p.Run("until grove token lookup")
	wantService(200, a)
	wantWaiting() // the survivor alone is a healthy cluster

	// A lost site.
	a.AwaitShipped()
	a.Kill()
	p.RunChecked(p.Example("VAULT_TOKEN=${root_of_b:?}"))
	wantService(200, b)
	a.Restart(survivor)
	a.AwaitLeader()
	p.Env = append(p.Env, "root_of_a="+a.newRoot())
	p.RunChecked(p.Example("rejoin"))

	// All lost.
	a.Kill()
	b.Kill()
	fresh.Restart(fresh.Nodes...)
	fresh.AwaitStatus(200, fresh.Nodes[0], "GET", "sys/init", "", nil)
	p.Follow()
	wantService(200, fresh)
}
