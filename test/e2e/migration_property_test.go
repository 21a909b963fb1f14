package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

var (
	migrationSeed   = flag.Uint64("migration-seed", 3962765174956933964, "seed of TestMigrationProperty")
	migrationRandom = flag.Int("migration-random", 0, "number of random seeds that TestMigrationProperty plays instead")
)

// TestMigrationProperty edits an old server at random, and migrates it after each series of edits. A
// reader that shares no code with the migration must then find both servers equal, except for the
// objects that the report names. $GROVE_OLD_SERVER may name a binary of OpenBao.
func TestMigrationProperty(t *testing.T) {
	t.Parallel()
	seeds := []uint64{*migrationSeed}
	if *migrationRandom > 0 {
		seeds = nil
	}
	for range *migrationRandom {
		seeds = append(seeds, rand.Uint64())
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { testMigrationProperty(t, seed) })
	}
}

func testMigrationProperty(t *testing.T, seed uint64) {
	old, target := startOldServer(t), start(t, 1)
	e, m := newRandomEditor(old, seed), newMigrationRun(t, old, target)
	for round, edits := range []int{400, 60, 60, 60} {
		for range edits {
			e.edit()
		}
		cmd, report, progress := m.command("-yes"), new(migrate.Report), new(strings.Builder)
		cmd.Stderr = progress
		out, err := cmd.Output()
		if json.Unmarshal(out, report) != nil {
			t.Fatalf("round %d: %v\n%s%s", round, err, progress, out)
		}
		if open := len(report.Failures) + len(report.Unaccepted()); (err == nil) != (open == 0) || round == 0 && open > 0 {
			t.Errorf("round %d: the command ends with %v, and reports %+v and %+v", round, err, report.Failures, report.Differences)
		}
		compareServers(t, round, readEverything(old), readEverything(target), report)
	}
}

// compareServers checks that the report names each object that differs, and that most are equal.
func compareServers(t *testing.T, round int, old, copied map[string]fields, report *migrate.Report) {
	var named, deleted []string
	for _, f := range report.Failures {
		named = append(named, f.Objects...)
	}
	for _, d := range report.Differences {
		named = append(named, d.Objects...)
	}
	for _, f := range report.Manual {
		if strings.HasPrefix(f.Text, "Deleted versions") {
			deleted = f.Objects
		}
	}
	paths, equal := slices.Concat(slices.Collect(maps.Keys(old)), slices.Collect(maps.Keys(copied))), 0
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		want, got := old[path], copied[path]
		if slices.Contains(deleted, strings.Replace(path, "/metadata/", "/data/", 1)) {
			forgetDestruction(want, got)
		}
		switch difference := findDifference("", want, got); {
		case difference == "" && (want == nil) == (got == nil):
			equal++
		case !slices.Contains(named, path):
			t.Errorf("round %d: the report does not name %s: %s\nold server: %v\nGrove: %v", round, path, difference, want, got)
		}
	}
	t.Logf("round %d: %d of %d objects are equal", round, equal, len(old))
	if equal < len(old)*2/3 {
		t.Errorf("round %d: only %d of %d objects are equal: %+v and %+v", round, equal, len(old), report.Failures, report.Differences)
	}
}

// forgetDestruction lets the deleted versions of a secret be destroyed ones in the copy.
func forgetDestruction(old, copied fields) {
	for n, version := range objectAt(old, "versions") {
		if v := version.(fields); v["value"] == nil && objectAt(objectAt(copied, "versions"), n)["destroyed"] == true {
			v["destroyed"] = true
		}
	}
}

func objectAt(o fields, key string) fields { inner, _ := o[key].(fields); return inner }

// findDifference describes the first value of want that got lacks. Within an object, got may have
// more fields, unless the object holds a user's data.
func findDifference(at string, want, got any) string {
	wanted, isObject := want.(fields)
	if !isObject || len(wanted) == 0 {
		if showCanonical(at, want) != showCanonical(at, got) {
			return fmt.Sprintf("%s is %v, want %v", at, got, want)
		}
		return ""
	}
	copied, _ := got.(fields)
	for key, v := range wanted {
		if difference := findDifference(at+"/"+key, v, copied[key]); difference != "" {
			return difference
		}
	}
	if name := at[strings.LastIndex(at, "/")+1:]; slices.Contains([]string{"versions", "aliases", "metadata", "custom_metadata", "options"}, name) && len(copied) != len(wanted) {
		return fmt.Sprintf("%s is %v, want %v", at, got, want)
	}
	return ""
}

// showCanonical shows all empty values alike. It sorts the policies and members of an identity.
func showCanonical(at string, v any) string {
	text := fmt.Sprint(v)
	if list, ok := v.([]any); ok && (at == "/policies" || strings.HasPrefix(at, "/member_")) {
		text = fmt.Sprint(slices.SortedFunc(slices.Values(list), func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }))
	}
	if slices.Contains([]string{"<nil>", "[]", "map[]", "false", "0"}, text) {
		return ""
	}
	return text
}

// serverReader reads all objects of a server.
type serverReader struct {
	*cluster
	accessors *strings.Replacer // replaces those of login methods by their paths
	objects   map[string]fields
}

// readEverything returns the objects of a server by the names that a report has for them.
func readEverything(c *cluster) map[string]fields {
	r := &serverReader{cluster: c, accessors: strings.NewReplacer(), objects: map[string]fields{}}
	var pairs []string
	for path, method := range r.read("sys/auth") {
		pairs = append(pairs, method.(fields)["accessor"].(string), path)
	}
	r.accessors = strings.NewReplacer(pairs...)
	for table, prefix := range map[string]string{"sys/auth": "auth/", "sys/mounts": ""} {
		for path, entry := range r.read(table) {
			if mount := entry.(fields); !slices.Contains([]string{"sys/", "cubbyhole/", "identity/"}, path) {
				r.objects[prefix+path] = without(mount, "uuid", "accessor", "running_plugin_version", "deprecation_status")
			}
		}
	}
	r.objects["two/"]["settings"] = r.read("two/config")
	for _, folder := range []string{
		"sys/policies/acl/", "auth/token/roles/", "auth/apps/role/", "auth/people/users/", "auth/ci/role/", "sys/quotas/rate-limit/",
		"auth/pods/role/", "auth/staff/users/", "auth/staff/groups/",
	} {
		r.readFolder(folder, func(_ string, o fields) { without(o, "version", "modified", "callback_mode") })
	}
	delete(r.objects, "sys/policies/acl/default")
	r.readFolder("auth/apps/role/", func(path string, o fields) { o["role_id"] = r.read(path + "/role-id")["role_id"] })
	r.readFolder("identity/entity/id/", normalizeIdentity)
	r.readFolder("identity/group/id/", normalizeIdentity)
	r.readFolder("one/", func(path string, o fields) { r.objects[path] = fields{"value": fmt.Sprint(o)} })
	r.readFolder("two/metadata/", func(path string, o fields) {
		for n, version := range objectAt(o, "versions") {
			if value := r.read(strings.Replace(path, "/metadata/", "/data/", 1) + "?version=" + n); value != nil {
				version.(fields)["value"] = fmt.Sprint("readable: ", value["data"])
			} else {
				version.(fields)["value"] = nil
			}
		}
	})
	return r.objects
}

func (r *serverReader) read(path string) fields {
	a, err := e2etest.Call(r.Nodes[0], "GET", path, r.Root, nil)
	if a.Status == 404 {
		return nil
	}
	var body struct{ Data fields }
	d := json.NewDecoder(strings.NewReader(r.accessors.Replace(a.Raw)))
	if d.UseNumber(); err != nil || a.Status != 200 || d.Decode(&body) != nil {
		r.T.Fatalf("GET %s: %v, status %d: %s", path, err, a.Status, a.Raw)
	}
	return body.Data
}

func (r *serverReader) readFolder(folder string, adjust func(path string, o fields)) {
	keys, _ := r.read(folder + "?list=true")["keys"].([]any)
	for _, key := range keys {
		if path := folder + key.(string); strings.HasSuffix(path, "/") {
			r.readFolder(path, adjust)
		} else {
			r.objects[path] = r.read(path)
			adjust(path, r.objects[path])
		}
	}
}

func without(o fields, keys ...string) fields {
	maps.DeleteFunc(o, func(key string, _ any) bool { return slices.Contains(keys, key) })
	return o
}

// normalizeIdentity drops the times, and the memberships that repeat the members of groups.
func normalizeIdentity(_ string, o fields) {
	times := []string{"creation_time", "last_update_time", "last_login_time", "implicit", "modify_index"}
	without(without(o, times...), "group_ids", "direct_group_ids", "inherited_group_ids", "parent_group_ids")
	without(objectAt(o, "alias"), times...)
	list, _ := o["aliases"].([]any)
	aliases := fields{}
	for _, alias := range list {
		aliases[alias.(fields)["id"].(string)] = without(alias.(fields), times...)
	}
	o["aliases"] = aliases
}

// randomEditor changes a server. It ignores refusals, because it does not know which edits are valid.
type randomEditor struct {
	*cluster
	rand      *rand.Rand
	accessors []string // of the login methods
}

func newRandomEditor(c *cluster, seed uint64) *randomEditor {
	e := &randomEditor{cluster: c, rand: rand.New(rand.NewPCG(seed, 0))}
	for _, mount := range [][2]string{{"auth/apps", "approle"}, {"auth/people", "userpass"}, {"auth/ci", "jwt"}, {"mounts/one", "generic"}, {"mounts/two", "kv-v2"}} {
		c.Write("sys/"+mount[0], fields{"type": mount[1], "local": mount[1] != "jwt" && mount[1] != "userpass" && e.flip(), "seal_wrap": e.flip()})
	}
	c.Write("sys/auth/pods", fields{"type": "kubernetes"})
	c.Write("sys/auth/staff", fields{"type": "ldap"})
	c.AwaitStatus(200, c.Nodes[0], "GET", "two/config", c.Root, nil)
	methods := c.Expect(200, c.Nodes[0], "GET", "sys/auth", c.Root, nil)
	e.accessors = []string{methods.Text("data", "people/", "accessor"), methods.Text("data", "ci/", "accessor")}
	return e
}

func (e *randomEditor) flip() bool                { return e.rand.IntN(2) == 0 }
func (e *randomEditor) oneOf(values ...any) any   { return values[e.rand.IntN(len(values))] }
func (e *randomEditor) name(prefix string) string { return fmt.Sprint(prefix, e.rand.IntN(6)) }
func (e *randomEditor) duration() any             { return e.oneOf("0s", "1h", "90m") }
func (e *randomEditor) pairs() any {
	return e.oneOf(fields{}, fields{"a": e.name("v")}, fields{"b": "ü", "c": "d"})
}

func (e *randomEditor) names(prefix string) any {
	return e.oneOf([]string{}, []string{e.name(prefix)}, []string{e.name(prefix), e.name(prefix)})
}

// some returns about half of the fields.
func (e *randomEditor) some(all fields) fields {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if e.flip() {
			delete(all, key)
		}
	}
	return all
}

func (e *randomEditor) send(method, path string, body fields) fields {
	a, err := e2etest.Call(e.Nodes[0], method, path, e.Root, body)
	if err != nil {
		e.T.Fatalf("%s %s: %v", method, path, err)
	}
	return dataOf(a)
}

// put writes an object with the union of the fields, or sometimes deletes it.
func (e *randomEditor) put(path string, parts ...fields) {
	if e.rand.IntN(12) == 0 {
		e.send("DELETE", path, nil)
		return
	}
	body := fields{}
	for _, part := range parts {
		maps.Copy(body, part)
	}
	e.send("POST", path, body)
}

func (e *randomEditor) tokenSettings() fields {
	return e.some(fields{
		e.oneOf("token_policies", "policies").(string): e.names("p"), "token_ttl": e.duration(), "token_period": e.duration(),
		"token_num_uses": e.rand.IntN(3), "token_no_default_policy": e.flip(), "token_bound_cidrs": e.oneOf([]string{}, "10.0.0.0/8", "10.1.1.1"),
	})
}

func (e *randomEditor) kvSettings() fields {
	return e.some(fields{"max_versions": e.rand.IntN(5), "delete_version_after": e.duration(), "cas_required": e.rand.IntN(5) == 0})
}

func (e *randomEditor) edit() {
	switch n := e.rand.IntN(22); n {
	case 0:
		path := e.oneOf("two/data/"+e.name("d")+"/*", "one/+/a", "one/{{identity.entity.aliases."+e.accessors[0]+".name}}/*")
		e.put(e.name("sys/policies/acl/p"), fields{"policy": fmt.Sprintf(`path %q { capabilities = [%q] }`, path, e.oneOf("read", "update", "deny"))})
	case 1:
		e.put(e.name("auth/token/roles/r"), e.some(fields{
			"allowed_policies": e.names("p"), "orphan": e.flip(), "renewable": e.flip(), e.oneOf("period", "token_period").(string): e.duration(),
			"token_num_uses": e.rand.IntN(3), e.oneOf("bound_cidrs", "token_bound_cidrs").(string): e.oneOf([]string{}, "10.0.0.0/8"),
		}))
	case 2:
		e.put(e.name("auth/apps/role/r"), e.tokenSettings(), e.some(fields{"secret_id_num_uses": e.rand.IntN(3), "secret_id_ttl": e.duration()}))
	case 3:
		e.put(e.name("auth/people/users/u"), e.tokenSettings(), fields{"password": "a password"})
	case 4:
		e.put(e.name("auth/ci/role/r"), e.tokenSettings(), fields{"role_type": "jwt", "user_claim": "sub", "bound_subject": e.name("s")},
			e.some(fields{"bound_audiences": e.names("a"), "bound_claims": e.pairs()}))
	case 5:
		e.send("POST", fmt.Sprint("sys/", e.oneOf("auth/apps", "auth/people", "mounts/one", "mounts/two"), "/tune"), e.some(fields{
			"description": e.oneOf("", "a"), "max_lease_ttl": e.oneOf("system", "9h"), "listing_visibility": e.oneOf("unauth", "hidden"),
			"passthrough_request_headers": e.names("X-"), "audit_non_hmac_request_keys": e.names("k"),
		}))
	case 6:
		e.put(e.name("sys/quotas/rate-limit/q"), fields{"path": "one/" + e.name("limited"), "rate": 1000.5}, e.some(fields{"block_interval": e.duration()}))
	case 7, 8, 9, 10:
		e.editIdentity()
	case 11:
		e.put(e.name("one/d")+e.name("/s"), fields{"value": e.pairs(), "n": json.Number("12345678901234567890")})
	case 12:
		e.put(e.name("auth/pods/role/r"), e.tokenSettings(), e.some(fields{"audience": e.name("a")}),
			fields{"bound_service_account_names": e.names("s"), "bound_service_account_namespaces": e.names("n")})
	case 13:
		e.put(e.name(fmt.Sprint("auth/staff/", e.oneOf("users", "groups"), "/n")), e.some(fields{"policies": e.names("p"), "groups": e.name("g")}))
	default:
		e.editSecret()
	}
}

func (e *randomEditor) editSecret() {
	name := fmt.Sprint(e.oneOf("", "d0/"), e.name("s"))
	current, _ := e.send("GET", "two/metadata/"+name, nil)["current_version"].(float64)
	switch e.rand.IntN(12) {
	case 0:
		e.send("POST", "two/config", e.kvSettings())
	case 1, 2:
		e.put("two/metadata/"+name, e.kvSettings(), e.some(fields{"custom_metadata": e.pairs()}))
	case 3, 4, 5, 6:
		e.send("POST", fmt.Sprint("two/", e.oneOf("delete", "delete", "undelete", "undelete", "destroy"), "/", name), fields{"versions": []int{int(current) - e.rand.IntN(3)}})
	default:
		e.send("POST", "two/data/"+name, fields{"data": e.oneOf(fields{"k": e.rand.Int()}, fields{}, nil, e.pairs()), "options": fields{"cas": current}})
	}
}

func (e *randomEditor) editIdentity() {
	id := func(kind, name string) string {
		text, _ := e.send("GET", "identity/"+kind+"/name/"+name, nil)["id"].(string)
		return text
	}
	common, accessor := e.some(fields{"policies": e.names("p"), "metadata": e.pairs()}), e.accessors[e.rand.IntN(2)]
	switch e.rand.IntN(7) {
	case 0, 1:
		e.put(e.name("identity/entity/name/e"), common, e.some(fields{"disabled": e.flip()}))
	case 2, 3:
		e.send("POST", "identity/entity-alias", fields{"name": e.name("u"), "mount_accessor": accessor, "canonical_id": id("entity", e.name("e")), "custom_metadata": e.pairs()})
	case 4:
		e.put(e.name("identity/group/name/g"), common, e.some(fields{
			"member_entity_ids": []string{id("entity", e.name("e"))}, "member_group_ids": []string{id("group", e.name("x"))},
		}))
	case 5:
		e.put(e.name("identity/group/name/x"), common, fields{"type": "external"})
	default:
		e.send("POST", "identity/group-alias", fields{"name": e.name("staff"), "mount_accessor": accessor, "canonical_id": id("group", e.name("x"))})
	}
}
