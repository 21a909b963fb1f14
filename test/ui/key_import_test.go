package ui

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

func TestImportedKeyShowsItsUsage(t *testing.T) {
	t.Parallel()
	const key = "sk_live_4eC39HqLyjWD"
	s := startServer(t)
	s.api("POST", "auth/token/roles/keys", obj{"allowed_policies": "default", "orphan": true, "track_usage": "on"})
	s.signIn(s.tokenWithPolicy(`path "sys/metrics" { capabilities = ["read"] }`)).get("/ui/tokens/self").want(200).wantNo("Import keys")

	b := s.browse(s.Root)
	b.open("/ui/key-import")
	b.withElement("#file", fmt.Sprintf(`const files = new DataTransfer(); files.items.add(new File([%s], "keys.csv")); e.files = files.files`,
		jsLiteral("Key;Name;<b>Tier</b>\n"+key+";shop;1\nshort;other;2\n")))
	b.fill("#role", "keys")
	b.click("#dry-run")
	for _, text := range []string{"Dry run: 1 key would be imported", "the key has 5 characters", "<b>Tier</b>"} {
		b.waitText(text)
	}
	b.click("#confirm")
	b.waitText("Imported 1 key")
	b.waitGone(key)

	node := &grovetest.Node{URL: s.URL}
	node.Call(t.Context(), "GET", "sys/mounts", key, nil) // refused
	lookup, err := node.Call(t.Context(), "GET", "auth/token/lookup-self", key, nil)
	if err != nil {
		t.Fatal(err)
	}
	accessor := lookup.Text("data", "accessor")
	poll.Until(t, "the counts are written", func() bool {
		return fmt.Sprint(s.api("GET", "sys/grove/tokens/"+accessor+"/usage", nil).Body["data"].(obj)["allowed"]) == "1"
	})
	b.open("/ui/tokens/" + accessor)
	b.waitText("1 allowed, 1 refused")
	b.waitFor(`document.querySelector("#usage rect.refused").getBoundingClientRect().height > 0`)
	s.signIn(key).get("/ui/tokens/self").want(200, "Last address", "127.0.0.1")
}
