package searchapi_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	ownTokens = "sys/grove/own/tokens"
	ownRevoke = "sys/grove/own/tokens/revoke"
	ownLocks  = "sys/grove/own/locks/"
)

// family is a server with named tokens. The user bob has logged in twice:
//
//	laptop ─ job ─ agent ─ tool       phone       stranger
//	       └ sibling
type family struct {
	*apitest.Server
	id, accessor map[string]string
}

func newFamily(t *testing.T) *family {
	f := &family{apitest.NewServer(t, apitest.AllEngines), map[string]string{}, map[string]string{}}
	f.RaiseClusterVersion()
	f.Rotate()
	f.Put(rootID, "sys/policies/acl/creator", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	f.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	f.Post(rootID, "auth/userpass/users/bob", obj{"password": "correct horse", "token_policies": "creator"}).Want(204)
	f.login("laptop")
	f.login("phone")
	f.add("stranger", f.Post(rootID, "auth/token/create", obj{"policies": arr{"creator"}}))
	for _, pair := range [][2]string{{"laptop", "job"}, {"laptop", "sibling"}, {"job", "agent"}, {"agent", "tool"}} {
		f.child(pair[0], pair[1])
	}
	return f
}

func (f *family) add(name string, created *apitest.Response) {
	f.id[name], f.accessor[name] = created.Want(200).Text("auth.client_token"), created.Text("auth.accessor")
}

func (f *family) login(name string) {
	f.add(name, f.Post("", "auth/userpass/login/bob", obj{"password": "correct horse"}))
}

func (f *family) child(parent, name string) {
	f.add(name, f.Post(f.id[parent], "auth/token/create", obj{"meta": obj{"name": name}}))
}

// wantListed checks the names of the tokens that a holder lists.
func (f *family) wantListed(holder, filter, want string) {
	f.Helper()
	var got []string
	keys, _ := f.Get(f.id[holder], ownTokens+"?filter="+url.QueryEscape(filter)).Want(200).At("data.keys").([]any)
	for name, accessor := range f.accessor {
		if slices.Contains(keys, any(accessor)) {
			got = append(got, name)
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want || len(got) != len(keys) {
		f.Errorf("%s lists %q of %d tokens with the filter %q, want %q", holder, got, len(keys), filter, want)
	}
}

// wantWorking checks the names of the tokens that are neither revoked nor locked.
func (f *family) wantWorking(want string) {
	f.Helper()
	var got []string
	for name, id := range f.id {
		if f.Get(id, "auth/token/lookup-self").At("data") != nil {
			got = append(got, name)
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		f.Errorf("the tokens %q work, want %q", got, want)
	}
}

func (f *family) lock(holder, name, target string, more ...obj) *apitest.Response {
	return f.Post(f.id[holder], ownLocks+name, apitest.Merged(obj{"accessor": f.accessor[target]}, more...))
}

const everyone = "agent job laptop phone sibling stranger tool"

func TestHolderListsOnlyItsOwnTokens(t *testing.T) {
	f := newFamily(t)
	for _, c := range []struct{ holder, filter, want string }{
		{"phone", "", "agent job laptop phone sibling tool"},
		{"job", "", "agent job tool"},
		{"job", `owner is not empty`, "agent job tool"},
		{"stranger", "", "stranger"},
		{"laptop", `meta.name matches "^(job|tool)$"`, "job tool"},
		{"laptop", `orphan == true`, "laptop phone"},
		{"laptop", fmt.Sprintf("ancestor == %q", f.accessor["job"]), "agent tool"},
		{"laptop", fmt.Sprintf("parent == %q", f.accessor["job"]), "agent"},
		// A filter does not confirm a guess of an ancestor's accessor.
		{"job", fmt.Sprintf("ancestor == %[1]q or parent == %[1]q", f.accessor["laptop"]), ""},
	} {
		f.wantListed(c.holder, c.filter, c.want)
	}
	f.Get(f.id["job"], ownTokens+"/"+f.accessor["job"]).Want(200).Is("data.parent", "").Is("data.children", 1)
	f.Get(f.id["job"], ownTokens+"/"+f.accessor["tool"]).Want(200).Is("data.parent", f.accessor["agent"])
	f.Get(f.id["job"], "sys/grove/own/forest").Want(200).Is("data.tokens", 3).Is("data.trees", 1)

	first := f.Get(f.id["job"], ownTokens+"?sort=-created&limit=2").Is("data.keys", arr{f.accessor["tool"], f.accessor["agent"]}).Is("data.count", 3)
	f.Get(f.id["job"], ownTokens+"?sort=-created&after="+first.Text("data.next")).Is("data.keys", arr{f.accessor["job"]}).Is("data.next", "")

	f.Put(rootID, "sys/policies/acl/creator", obj{"policy": `path "sys/grove/own/entity" { capabilities = ["deny"] }`}).Want(204)
	f.wantListed("phone", "", "phone")
}

func TestForeignAccessorsLookUnknown(t *testing.T) {
	f := newFamily(t)
	answers := func(accessor string) (all []string) {
		for _, a := range []*apitest.Response{
			f.Get(f.id["job"], ownTokens+"/"+accessor),
			f.Get(f.id["job"], ownTokens+"?below="+accessor),
			f.Get(f.id["job"], "sys/grove/own/forest?accessor="+accessor),
			f.Post(f.id["job"], ownRevoke, obj{"accessor": accessor}),
			f.Post(f.id["job"], ownRevoke, obj{"filter": "renewable == true", "below": accessor}),
			f.Post(f.id["job"], ownLocks+"a", obj{"accessor": accessor}),
			f.Delete(f.id["job"], ownTokens+"/"+accessor+"/locks"),
		} {
			all = append(all, fmt.Sprint(a.At("data"), a.At("errors"), a.At("warnings")))
		}
		return all
	}
	want := answers(strings.Repeat("x", 24))
	for _, name := range []string{"laptop", "sibling", "phone", "stranger"} {
		if got := answers(f.accessor[name]); !slices.Equal(got, want) {
			t.Errorf("the answers for %s are %q, want those for an unknown accessor, %q", name, got, want)
		}
	}
	f.wantWorking(everyone)
}

func TestHolderRevokes(t *testing.T) {
	f := newFamily(t)
	all := obj{"filter": `meta.name is not empty`}
	f.Post(f.id["job"], ownRevoke, apitest.Merged(obj{"dry_run": true}, all)).Want(200).Is("data.tokens", 2).Is("data.dry_run", true)
	f.Post(f.id["job"], ownRevoke, apitest.Merged(obj{"expect": 3}, all)).Refused(409, "selects 2 tokens")
	f.wantWorking(everyone)

	for range 2 {
		f.Call("POST", f.id["job"], ownRevoke, all, "Idempotency-Key", "once").Want(200).Is("data.tokens", 2)
	}
	f.wantWorking("job laptop phone sibling stranger")
	f.Post(f.id["laptop"], ownRevoke, obj{"token": f.id["sibling"]}).Want(200).Is("data.tokens", 1)
	f.Post(f.id["phone"], ownRevoke, obj{"accessor": f.accessor["laptop"]}).Want(200).Is("data.tokens", 2)
	f.wantWorking("phone stranger")
}

func TestOwnRoutesRefuseBadInput(t *testing.T) {
	f := newFamily(t)
	for _, c := range []struct {
		body obj
		want string
	}{
		{obj{}, "want either a filter"},
		{obj{"accessor": ""}, "none may be empty"},
		{obj{"filter": " "}, "a filter is needed"},
		{obj{"filter": "renewable == true", "accessor": "a"}, "want either a filter"},
		{obj{"filtre": "renewable == true"}, "unknown parameter"},
		{obj{"filter": `owner != "bobb"`}, "cannot negate owner"},
		{obj{"filter": `meta.name matches "a[ab]{11}c"`}, `add type == "service"`},
		{obj{"filter": `meta.name != ""`}, "is not empty"},
		{obj{"accessor": f.accessor["job"]}, "the token of the request"},
	} {
		f.Post(f.id["job"], ownRevoke, c.body).Refused(400, c.want)
		f.Post(f.id["job"], ownLocks+"a", c.body).Refused(400, c.want)
	}
	f.lock("job", "a", "agent", obj{"reason": "a\x1b[2J"}).Refused(400, "control characters")
	f.Get(f.Batch(f.id["job"], obj{}), ownTokens).Refused(400, "batch token")
	f.wantWorking(everyone)
}

func TestHolderLocks(t *testing.T) {
	f := newFamily(t)
	batch := f.Batch(f.id["tool"], obj{})
	f.lock("job", "pause", "agent", obj{"dry_run": true}).Want(200).Is("data.tokens", 2)
	f.wantWorking(everyone)

	f.lock("job", "pause", "agent", obj{"reason": "looping"}).Want(200).Is("data.tokens", 2)
	f.wantWorking("job laptop phone sibling stranger")
	f.Get(batch, "auth/token/lookup-self").Refused(403, `locked by "own/pause": looping`)
	f.wantListed("laptop", "locked == true", "agent tool")
	f.List(f.id["job"], ownLocks).Want(200).Is("data.key_info.pause.accessors", arr{f.accessor["agent"]})
	f.Get(rootID, "sys/grove/tokens?filter=locked==true").Want(200).Is("data.count", 2)
	f.Get(rootID, "sys/grove/tokens/"+f.accessor["tool"]).Is("data.locks", arr{"own/pause"})
	f.List(rootID, "sys/grove/locks").Want(404)
	f.Post(rootID, "auth/token/revoke-orphan", obj{"token": f.id["agent"]}).Refused(400, "own/pause")

	f.Delete(f.id["job"], ownLocks+"pause").Want(204)
	f.Delete(f.id["job"], ownLocks+"pause").Want(404)
	f.lock("job", "pause", "agent", obj{"ttl": "1m"}).Want(200)
	f.Clock = f.Clock.Add(time.Minute)
	f.wantWorking(everyone)
}

func TestHolderLiftsOnlyLocksFromItsOwnTokens(t *testing.T) {
	f := newFamily(t)
	unlockTool := func(holder string) *apitest.Response {
		return f.Delete(f.id[holder], ownTokens+"/"+f.accessor["tool"]+"/locks")
	}
	f.Post(rootID, "sys/grove/locks/admin", obj{"filter": `meta.name == "tool"`}).Want(200)
	f.lock("job", "same", "tool").Want(200)
	f.Delete(f.id["laptop"], ownLocks+"admin").Want(404)
	f.Delete(f.id["agent"], ownLocks+"same").Want(404)
	unlockTool("agent").Want(404)
	f.lock("agent", "same", "tool").Want(200)
	unlockTool("agent").Want(204)
	f.Get(rootID, "sys/grove/tokens/"+f.accessor["tool"]).Is("data.locks", arr{"admin", "own/same"})
	unlockTool("laptop").Want(204)
	f.Get(rootID, "sys/grove/tokens/"+f.accessor["tool"]).Is("data.locks", arr{"admin"})
	f.Delete(rootID, "sys/grove/locks/admin").Want(204)

	// The logins of an entity share their locks, but a locked login cannot lift them.
	f.lock("phone", "lost", "laptop").Want(200).Is("data.tokens", 5)
	f.Delete(f.id["laptop"], ownLocks+"lost").Refused(403, "own/lost")
	f.Post(f.id["phone"], "auth/token/revoke-self", nil).Want(204)
	f.login("phone")
	f.Delete(f.id["phone"], ownLocks+"lost").Want(204)

	f.lock("job", "a", "agent").Want(200)
	if locks := fmt.Sprint(f.Get(rootID, "sys/grove/tokens/"+f.accessor["tool"]+"/locks").At("data.locks")); !strings.Contains(locks, "holder_accessor:"+f.accessor["job"]) {
		t.Errorf("an administrator sees the locks %s, want one of the token job", locks)
	}
	f.Delete(rootID, "sys/grove/tokens/"+f.accessor["agent"]+"/locks").Want(204)
	f.wantWorking(everyone)
}

func TestChildCannotKeepItsParentFromLocking(t *testing.T) {
	f := newFamily(t)
	for _, name := range []string{"a", "b", "c", "d"} {
		f.lock("agent", name, "tool").Want(200)
	}
	f.lock("agent", "e", "tool").Refused(400, "already has 4 locks")
	f.lock("job", "parent", "tool").Want(200)
	f.Delete(f.id["agent"], ownTokens+"/"+f.accessor["tool"]+"/locks").Want(204)
	f.Get(f.id["tool"], "auth/token/lookup-self").Refused(403, "own/parent")
}

func TestLocksOfAHolderAreBounded(t *testing.T) {
	f := newFamily(t)
	for range fsm.MaxHolderLocks {
		f.ChildOf(f.id["job"], obj{"meta": obj{"name": "many"}})
	}
	f.Post(f.id["job"], ownLocks+"many", obj{"filter": `meta.name == "many"`}).Want(200).Is("data.tokens", fsm.MaxHolderLocks)
	f.lock("job", "more", "agent").Refused(400, "may keep 256 trees locked")
	f.lock("laptop", "other", "sibling").Want(200)
	f.Post(rootID, "sys/grove/locks/admin", obj{"filter": `meta.name == "tool"`}).Want(200)
}
