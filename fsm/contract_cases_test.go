package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/fsmtest/toy"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// contractTable collects the cases, and has the values that they share.
type contractTable struct {
	cases        []*contractCase
	system, root Caller
	db, auth     mount.Mount
	bytes        []byte
	soon         token.Instant
	index        uint64 // of the state from which the cases start

	dialect     filter.Dialect
	home        namespace.ID // of the tokens and mounts
	empty, base contractState
	prelude     []Command // leads from empty, an initialized cluster, to base, from which the cases start
}

// contractCases returns the cases, and the state from which they start.
func contractCases(t *testing.T, empty contractState) (base contractState, cases []*contractCase) {
	s := newContractTable(t, empty, namespace.Root)
	return s.base, s.cases
}

func newContractTable(t *testing.T, empty contractState, home namespace.ID) *contractTable {
	s := &contractTable{home: namespace.Root, bytes: []byte("{}"), soon: contractStart.Add(30 * time.Minute)}
	s.db, s.auth = s.mount("db/", "database"), s.mount("auth/u/", "userpass")
	root := s.record("root")
	root.Policies, root.TTL = []string{policy.Root}, 0
	s.home = home
	mounts := []mount.Mount{s.db, s.auth, s.mount("kv/", SecretsMountType)}
	if home != namespace.Root {
		s.prelude, mounts = contractPrelude(mounts), nil
	}
	initialize, upgrade := &Initialize{
		ClusterID: "c", Root: root, Policies: []policy.Policy{{Name: policy.Default}},
		Mounts: append(mounts, s.mount("auth/token/", "token")),
	}, &SetClusterVersion{Version: ClusterVersion}
	s.empty = empty.after(t, initialize, upgrade, &AddKey{Key: s.key(1)}, s.archive(0, "/a"))
	s.base = s.empty.after(t, s.prelude...)
	s.system.Epoch = s.base.frozen.Header().Epoch
	m := s.base.thaw(t)
	s.root, s.index, s.dialect = s.caller("root"), m.Index(), m.FilterDialect()

	s.changes("header.ClusterID", initialize).bare = true
	s.changes("header.Version", initialize, upgrade).bare = true
	s.changes("header.At", &Tick{}).exception = exceptLatest
	// A promotion would adapt a larger offset to the clocks of the standby.
	s.changes("calendar", &BeginEra{Era: token.Era{From: contractStart, Offset: time.Millisecond}}).exception = exceptFromPrimary

	s.addWrappers(t)
	s.addAmendedAnswer(t)
	s.addUndo(t)
	s.addNamespaces(t)
	s.addTickets(t)
	for _, add := range []func(){
		s.addTokens, s.addRevocations, s.addLocks, s.addRules, s.addMounts, s.addLeases, s.addSecrets, s.addBudgets,
		s.addEntities, s.addGroups, s.addMFA, s.addAdoption, s.addMembers, s.addSite, s.addKeys, s.addCatalog,
		s.addHosting,
	} {
		add()
	}
	s.grants("passes", &toy.PutPass{Mount: "db/"}, &toy.DeletePass{Mount: "db/"})
	s.takes("passes", &toy.PutPass{Mount: "db/"}, &DisableMount{Path: "db/"})
	return s
}

func (s *contractTable) addNamespaces(t *testing.T) {
	const id = "0123456789abcdef"
	store := mount.Mount{Path: "auth/token/", Type: "token", UUID: "team", Accessor: "team"}
	create := &CreateNamespace{ID: id, Name: "team", Default: policy.Policy{Name: policy.Default}, TokenStore: store}
	inside := func(c Command) Command {
		confined, err := NewInNamespace(id, c)
		if err != nil {
			t.Fatal(err)
		}
		return confined
	}
	lock := &LockNamespace{ID: id, Key: [32]byte{1}}
	s.eachChanges("namespaces", create, &DescribeNamespace{ID: id, Metadata: map[string]string{"a": "b"}})
	s.takes("namespaces", create, lock)
	s.changes("namespaces", create, &LimitNamespace{ID: id, Limits: namespace.Limits{Rate: 1}})
	s.changes("namespaces", create, &AllowNamespace{ID: id, Allowance: namespace.Allowance{Addresses: []string{"::1"}}})
	s.changes("namespaces", create, lock, &UnlockNamespace{ID: id})
	s.takes("mounts", create, &DeleteNamespace{ID: id}) // its row stays for some entries
	s.grants("roles", create, inside(&PutRole{Role: role.Role{Name: "r"}}), inside(&DeleteRole{Name: "r"}))
}

func (s *contractTable) addTickets(t *testing.T) {
	offer := Offer{Name: "o", Policies: []string{"p"}, MaxTTL: time.Hour, Approvals: 1}
	s.grants("offers", &PutOffer{Offer: offer}, &DeleteOffer{Name: "o"})

	setUp := []Command{&PutOffer{Offer: offer}}
	for i, name := range []string{"amy", "bob"} {
		id, login := identity.ID{byte(1 + i)}, s.step(s.auth)
		login.Login = &Login{Token: s.record(name)}
		login.Login.Token.Login = token.Login{Mount: s.auth.UUID, Entity: id.String(), Proof: token.Proof{Account: name}.Pack()}
		setUp = append(setUp, &PutEntity{Change: identity.EntityChange{ID: id, Create: true}}, &login)
	}
	ready := s.base
	for _, c := range setUp {
		ready = ready.after(t, contractInside(s.home, c))
	}
	epoch := ready.frozen.Header().Epoch
	amy, bob := Caller{Token: s.hash("amy"), Epoch: epoch}, Caller{Token: s.hash("bob"), Epoch: epoch}
	issues := func(probe string, log ...Command) {
		s.changes(probe, slices.Concat(setUp, log)...).exception = exceptAbandoned
	}
	spends := func(log ...Command) { s.takes("tickets", slices.Concat(setUp, log)...).exception = exceptSpentTicket }

	issue := &IssueTicket{Caller: amy, Key: s.hash("code"), ID: "code", Purpose: "code", TTL: time.Hour}
	issues("tickets", issue)
	spends(issue, &RedeemTicket{Key: issue.Key, Purpose: "code", Epoch: epoch, Token: s.record("child")})
	ask := &RequestAccess{Caller: amy, Key: s.hash("r"), ID: "r", Offer: "o", Version: offer.Version(), Reason: "a", TTL: time.Hour}
	approve := &ApproveAccess{Caller: bob, Request: "r", Offer: "o", Key: s.hash("ok"), ID: "ok"}
	issues("tickets", ask)
	issues("tickets.Request.Approvals", ask, approve)
	spends(ask, &DenyAccess{Caller: bob, Request: "r", Offer: "o"})
	spends(ask, approve, &CollectAccess{Caller: amy, Request: "r", Approvals: []token.Accessor{"ok"}, Hash: s.hash("c"), Accessor: "c"})
}

func (s *contractTable) addRetained(enable *EnableMount) {
	issuer := s.step(enable.Mount, Write{Kind: WritePut, Key: storage.KeptPrefix + "issuer/a", Value: s.bytes})
	issuer.Caller.Epoch++ // that of the new mount
	disable := &DisableMount{Path: enable.Mount.Path, Retention: &Retention{Request: "r", Rules: []RetentionRule{
		{Type: "pki", Prefix: storage.KeptPrefix + "issuer/", Protected: true},
	}}}
	s.changes("retained_mounts", enable, &issuer, disable, &EraseRetained{Request: "r"})
	s.add(effectGivesAgain, "mounts", enable, &issuer, disable, &ReturnRetained{Request: "r"}).exception = exceptKeptKeys
}

func (s *contractTable) addUndo(t *testing.T) {
	const back namespace.ID = "00000000000000ff"
	returned := &recovery.ReturnNamespace{
		Namespace:  namespace.Namespace{ID: back, Parent: namespace.Root, Path: "back/"},
		TokenStore: mount.Mount{Path: back.Key("auth/token/"), Type: "token", UUID: "back", Accessor: "back"},
	}
	ticks := []Command{&Tick{}, &Tick{}, &Tick{}} // they remove the deleted namespace
	s.add(effectGivesAgain, "mounts", slices.Concat(
		[]Command{returned, &DeleteNamespace{ID: back}}, ticks, []Command{returned})...).prepared = len(ticks)
	s.changes("namespaces", returned, &recovery.OpenNamespace{ID: back})
	basis := undo.Basis{Run: "run"}
	basis.Seen.Index = 100 // after all commands
	step, err := undo.NewUndoStep(basis, nil, &PutRole{Role: role.Role{Name: "r"}})
	if err != nil {
		t.Fatal(err)
	}
	s.changes("undo_watch", &BeginUndo{}).exception = []contractWay{wayAtPrimary} // no plan outlasts a promotion
	s.changes("undo_watch_names", &BeginUndo{}, &RecordMiss{Target: MissedPath, Path: "a/b"}).exception = []contractWay{wayAtPrimary}
	s.changes("undone_requests", &FinishUndo{Request: "r"})
	s.takes("tokens.Record.Parent", &BeginUndo{}, s.create("a", ""), s.create("b", ""),
		&ReturnChildren{Basis: basis, Parent: "a", Attach: []token.Accessor{"b"}})
	s.grants("roles", &BeginUndo{}, step, &DeleteRole{Name: "r"})
	s.add(effectGivesAgain, "tokens.Record.Accessor", &BeginUndo{}, s.create("a", ""), &RevokeToken{Target: Target{Accessor: "a"}},
		&ReturnTokens{Basis: basis, Ended: s.soon, Tokens: []undo.ReturningToken{{Record: s.record("a")}}})

	s.add(effectGivesAgain, "token_budgets.Spent", &PutPlan{Name: "p"}, &PutCustomer{ID: 7, Name: "c", Plan: "p"},
		s.create("a", ""), &JoinCustomer{Key: "a", ID: 7, Name: "c"}, &SpendBudget{Caller: s.caller("a"), Cost: 1},
		&RevokeToken{Target: Target{Accessor: "a"}}, &DeleteCustomer{ID: 7, Name: "c", EraseUsage: true}, &undo.ReturnCustomer{
			Customer: budget.Customer{ID: 7, Name: "c"}, Budget: budget.Budget{RefillAt: budget.Monthly.After(s.soon)}, Plan: "p",
		})
}

func (s *contractTable) add(effect contractEffect, probe string, log ...Command) *contractCase {
	c := &contractCase{effect: effect, probe: probe, log: log}
	s.cases = append(s.cases, c)
	return c
}

func (s *contractTable) changes(probe string, log ...Command) *contractCase {
	return s.add(effectChanges, probe, log...)
}

func (s *contractTable) takes(probe string, log ...Command) *contractCase {
	return s.add(effectTakes, probe, log...)
}

// eachChanges adds a case for each command of the log.
func (s *contractTable) eachChanges(probe string, log ...Command) {
	for i := range log {
		s.changes(probe, log[:i+1]...)
	}
}

// grants adds the cases for the last two commands. The first gives access, and the second takes it away.
func (s *contractTable) grants(probe string, log ...Command) {
	s.changes(probe, log[:len(log)-1]...)
	s.takes(probe, log...)
	s.add(effectGivesAgain, probe, append(slices.Clone(log), log[len(log)-2])...)
}

func (*contractTable) hash(name string) (h token.Hash) {
	copy(h[:], name)
	return h
}

func (s *contractTable) caller(name string) Caller {
	return Caller{Token: s.hash(name), Epoch: s.system.Epoch}
}

func (s *contractTable) record(name string) token.Record {
	return token.Record{
		Hash: s.hash(name), Accessor: token.Accessor(name), Type: token.Service, Path: s.home.Key("auth/u/" + name),
		Policies: []string{"a", "b"}, TTL: time.Hour, Renewable: true,
	}
}

func (s *contractTable) create(name, parent string) *CreateToken {
	c := &CreateToken{Caller: s.caller(parent), Token: s.record(name)}
	c.Token.Parent = s.hash(parent)
	c.Elevated = parent == "root" && s.home != namespace.Root
	return c
}

func (s *contractTable) tokenAccessor() string {
	if s.home == namespace.Root {
		return "token"
	}
	return string(s.home)
}

func (*contractTable) mount(path, typ string) mount.Mount {
	return mount.Mount{Path: path, Type: typ, UUID: typ, Accessor: typ}
}

func (s *contractTable) step(mt mount.Mount, writes ...Write) Transact {
	return Transact{Caller: s.root, Mount: mt.Path, UUID: mt.UUID, Writes: writes}
}

// role returns the transactions that write and delete a role of an engine.
func (s *contractTable) role(mt mount.Mount) (put, remove Transact) {
	return s.step(mt, Write{Kind: WritePut, Key: "r", Value: s.bytes}), s.step(mt, Write{Kind: WriteDelete, Key: "r"})
}

func (s *contractTable) key(term uint32) keyring.Key {
	return keyring.Key{
		Term: term, Cluster: "c", Installed: contractStart.Add(3 * time.Second), Seal: keyring.SealID{1}, Sealed: s.bytes,
	}
}

func (*contractTable) archive(revision uint64, path string) *PutArchive {
	return &PutArchive{Config: ArchiveConfig{
		Revision: revision, Location: ArchiveLocation{PathPrefix: path}, Retention: time.Hour, BaseInterval: time.Hour,
	}}
}

func (s *contractTable) addWrappers(t *testing.T) {
	a, revoke := s.create("a", ""), &RevokeToken{Caller: s.root, Target: Target{Accessor: "a"}}
	must := func(c Command, err error) Command {
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	s.takes("tokens", a, must(NewForRequest("request", revoke)))
	s.takes("tokens", a, must(NewOnce([32]byte{1}, [32]byte{1}, nil, revoke)))
	batch := &BatchToken{Created: contractStart, TTL: time.Hour}
	s.takes("tokens", a, must(NewByBatch(batch, &RevokeToken{Caller: s.system, Target: revoke.Target})))

	wrap := Wrap{Hash: s.hash("w"), Accessor: "w", Path: "sys/wrapping/wrap", TTL: time.Hour, Content: s.bytes}
	s.changes("tokens", &wrap)
	s.takes("tokens", &wrap, &Unwrap{Token: wrap.Hash})
	around := wrap
	s.takes("roles", &PutRole{Role: role.Role{Name: "r"}}, must(&around, around.Around(&DeleteRole{Name: "r"})))
	write := &WriteCubbyhole{Caller: s.root, Path: "p", Value: s.bytes}
	s.changes("cubbyhole_entries", write)
	s.takes("cubbyhole_entries", write, &DeleteCubbyhole{Caller: s.root, Path: "p"})
}

func (s *contractTable) addTokens() {
	a, limited, brief, child := s.create("a", "root"), s.create("a", ""), s.create("a", ""), s.create("b", "a")
	a.Token.TrackUsage, limited.Token.NumUses, brief.Token.TTL = true, 3, time.Second
	child.Elevated, child.Token.Policies = true, []string{"a"}
	s.eachChanges("tokens", a, &SettleTokens{Tokens: []token.Accessor{"a"}, Inherited: token.Inherited{DisplayName: "n"}})
	s.changes("", &IssueBatch{Caller: s.root})
	s.changes("", &RecordQuotaRefusals{Quota: "lease-count/q", Limit: 1, Requests: 2})
	s.changes("", a, &ReportBindingRefusal{Token: "a"})
	s.takes("tokens", limited, &UseToken{Caller: s.caller("a")})
	s.takes("tokens", limited, &ChargeToken{Caller: s.caller("a"), Key: [32]byte{1}})
	s.takes("tokens", a, &RenewToken{Target: Target{Accessor: "a"}, Increment: time.Minute, MaxTTL: 9 * time.Hour})
	s.changes("tokens", a, &RenewToken{Target: Target{Accessor: "a"}, Increment: 2 * time.Hour, MaxTTL: 9 * time.Hour}).
		exception = exceptRenewal
	s.changes("tokens", brief, &ExpireTokens{Limit: 1}) // the time has ended the token
	s.changes("tokens", a, &RecordUses{Uses: []Use{{Token: s.hash("a"), At: forest.UnixSeconds(s.soon.Time().Unix())}}})
	s.changes("token_usage", a,
		&RecordUsage{Reports: []usage.Report{{Token: s.hash("a"), Counts: usage.Counts{Allowed: 1}, Last: s.soon}}})
	s.takes("tokens", a, child, &PutDelegation{}, &AddCeilings{Tokens: []token.Accessor{"b"}}).exception = exceptUnnamed
	s.takes("token_rotations.Key", a, &RotateToken{Target: "a", Key: s.hash("next")})
	template := s.create("a", "")
	template.Token.Role = "r"
	s.changes("imported_keys", &ImportKeys{Template: *template, Keys: []ImportedKey{{Hash: s.hash("k"), Accessor: "k"}}})
}

func (s *contractTable) addRevocations() {
	a, target := s.create("a", "root"), Target{Accessor: "a"}
	revoke := &RevokeToken{Target: target}
	byFilter := &RevokeByFilter{Filter: `path == "auth/u/a"`}
	if s.home != namespace.Root {
		byFilter.Filter += ` and namespace_id == "` + string(s.home) + `"`
		byFilter.Dialect = s.dialect
	}
	for _, c := range []Command{
		revoke, &RevokeOrphan{Target: target}, &RevokeKey{Key: s.hash("a")},
		&RevokePrefix{Prefix: "auth/u/a"}, &RevokeForce{Prefix: "auth/u/a"}, byFilter,
		&RevokeOwn{Caller: s.root, Targets: []token.Accessor{"a"}, Selection: &OwnSelection{Target: target}},
	} {
		s.takes("tokens", a, c)
		s.add(effectTakesAgain, "tokens", a, revoke, c)
	}
	s.add(effectTakesAgain, "tokens", a, revoke, &RecordSelfRevocation{Key: s.hash("a")})
	s.add(effectTakesAgain, "tokens", a, revoke, &RevokeLease{ID: LeaseID("auth/u/a", s.hash("a"))})
	s.changes("tokens", a, s.audit(), &PurgeDead{}, revoke, &PurgeDead{After: 1, Steps: 9})
}

// audit enables a device. After a first PurgeDead, dead tokens then stay in the state.
func (*contractTable) audit() Command {
	return &EnableAudit{Device: audit.Device{Path: "f/", Type: "file"}}
}

func (s *contractTable) addLocks() {
	contain := PutIncident{Name: "i", Source: token.Source{Path: "auth/u/a"}}
	end := contain
	end.End = true
	s.takes("incidents", &contain)
	s.changes("incidents", &contain, &ReleaseIncident{Name: "i"})
	s.takes("tokens", s.create("a", "root"), &end,
		&EndCredentials{Name: "i", Revision: 1, Tokens: []token.Accessor{"a"}}).exception = exceptEnding
	lock := &PutLock{Lock: Lock{Name: "l", Filter: `path == "auth/u/a"`}}
	s.takes("locks", lock)
	s.changes("locks", lock, &DeleteLock{Name: "l"})
	a, own := s.create("a", "root"), &LockOwn{Caller: s.root, Targets: []token.Accessor{"a"}, Name: "l"}
	s.takes("holder_locks", a, own)
	s.changes("holder_locks", a, own, &UnlockOwn{Caller: s.root, Name: "l"})
	s.changes("holder_locks", s.create("a", ""), s.create("b", "a"),
		&LockOwn{Caller: s.caller("a"), Targets: []token.Accessor{"b"}, Name: "l"}, &DeleteHolderLocks{Target: "b"})
	s.eachChanges("failed_logins",
		&RecordLoginFailure{Mount: s.auth.Path, UUID: s.auth.UUID, Alias: "amy"}, &UnlockUser{UUID: s.auth.UUID, Alias: "amy"})
	s.takes("settings", &PutDelegation{}, &PutDelegation{Enforce: true})
	s.takes("settings", &PutSwitch{Switch: SwitchAPIKeys}, &PutSwitch{Switch: SwitchAPIKeys, Enforce: true})
	s.changes("settings", &PutSwitch{Switch: SwitchAPIKeys}).exception = exceptSwitchedOff
}

func (s *contractTable) addRules() {
	s.grants("policies", &PutPolicy{Policy: policy.Policy{Name: "p"}}, &DeletePolicy{Name: "p"})
	s.grants("policies", &RecoverPolicy{Policy: policy.Policy{Name: "p"}}, &DeletePolicy{Name: "p"})
	s.grants("roles", &PutRole{Role: role.Role{Name: "r"}}, &DeleteRole{Name: "r"})
	s.grants("settings",
		&PutSetting{Entry: setting.Entry{Key: "gateway/g", Value: s.bytes}}, &PutSetting{Entry: setting.Entry{Key: "gateway/g"}})
	notice := &PutNotice{Notice: Notice{Name: "n", Before: time.Hour}}
	s.grants("notices", notice, &DeleteNotice{Name: "n"})
	s.changes("sent_notices", notice, &RecordNotices{Name: "n", Sent: []Expiry{{Accessor: "a", Deadline: s.soon}}})
	rate := quota.Rate{Name: "q", ID: 1, Rate: "1", Interval: time.Second, GroupBy: quota.Groupings()[0]}
	s.eachChanges("rate_quotas", &PutRateQuota{Quota: rate}, &DeleteRateQuota{Name: "q"})
	s.changes("quota_config", &ConfigureQuotas{Config: quota.Config{Audit: true}})
	s.eachChanges("lease_count_quotas", &PutLeaseQuota{Name: "q", Max: new(9)}, &DeleteLeaseQuota{Name: "q"})
}

func (s *contractTable) addHosting() {
	mt := s.mount("p/", mount.PluginType)
	enable := &EnableMount{Mount: mt}
	claim := &SetPluginOwner{Mount: mt.UUID, Node: "n"}
	epoch := s.index + 2
	// Every way back releases the mounts, and keeps only the special paths.
	s.changes("plugin_owners", enable, claim).exception = []contractWay{wayAtStandby}
	s.changes("plugin_owners", enable, &DrainPlugins{}).exception = []contractWay{wayAtStandby}
	describe := &DescribePlugin{Mount: mt.UUID, Epoch: epoch, Paths: PluginPaths{Sudo: []string{"a"}}}
	s.changes("plugin_owners.Paths", enable, claim, describe).exception = []contractWay{wayAtPrimary}
	write := &WritePluginStorage{Mount: mt.UUID, Epoch: epoch, Write: Write{Kind: WritePut, Key: "data/k", Value: s.bytes}}
	s.takes("stored.Key", enable, claim, write).exception = []contractWay{waySnapshot, wayUndo} // the storage is opaque

	const id = "p/creds/1"
	begin := &BeginPluginCall{Caller: Caller{Epoch: s.system.Epoch + 1}, Mount: mt.Path, UUID: mt.UUID, Call: PluginCall{ID: id}}
	lost := &EndPluginCall{Mount: mt.UUID, ID: id, Outcome: CallLost}
	s.changes("plugin_intents", enable, begin)
	s.changes("plugin_uses", enable, begin)
	s.changes("plugin_intents", enable, begin, lost)
	s.changes("plugin_intents", enable, begin, lost, &DismissIntents{Intents: []IntentName{{Mount: mt.UUID, ID: id}}})
}

func (s *contractTable) addAmendedAnswer(t *testing.T) {
	once, err := NewOnce([32]byte{1}, [32]byte{2}, s.bytes, &UseToken{Caller: s.root})
	if err != nil {
		t.Fatal(err)
	}
	s.changes("idempotent_answers", once, &AmendAnswer{Caller: s.root.Token, Key: once.Key, Request: once.Request})
}

func (s *contractTable) addCatalog() {
	aws := catalog.Ref{Type: catalog.Secret, Name: "aws", Version: "v1.0.0"}
	register := &RegisterPlugin{Plugin: catalog.Plugin{Ref: aws, Command: "aws"}}
	s.changes("plugins", register)
	s.takes("plugins", register, &DeregisterPlugin{Plugin: aws})
	s.changes("plugin_pins", register, &PinPlugin{Plugin: aws})
	s.changes("plugins.Revision", register, &ReloadPlugins{Plugins: []catalog.Ref{aws}})
	s.changes("plugin_reloads", &ReloadPlugins{Mounts: []string{"db/"}})
}

func (s *contractTable) addMounts() {
	enable, tuned := EnableMount{Mount: s.mount("pki/", "pki")}, s.db
	tuned.MaxTTL = time.Hour
	s.eachChanges("mounts", &enable, &TuneMount{Mount: tuned}, &PutMount{Mount: s.db}, &MoveMount{From: "db/", To: "sql/"})
	s.changes("mounts", &ReplaceUnusedMount{Enable: enable, Unused: "kv/"})
	s.grants("mounts", &RecoverMount{Enable: enable}, &DisableMount{Path: "pki/"})
	stage := &StageContent{Mount: enable.Mount.UUID, Accessor: enable.Mount.Accessor, Digest: [32]byte{1}}
	s.changes("recovery_stages", stage).exception = exceptAbandoned
	s.changes("", stage, &ReturnGroups{Mount: stage.Mount, Stage: stage.Digest})
	s.changes("mounts", stage, &ReturnMount{Enable: enable, Stage: stage.Digest})
	s.add(effectGivesAgain, "mounts", &enable, &DisableMount{Path: "pki/"}, stage, &ReturnMount{Enable: enable, Stage: stage.Digest}).prepared = 1
	s.takes("mounts", &enable, &DisableMount{Path: "pki/"})
	s.addRetained(&enable)
	s.takes("tokens", s.create("a", ""), &MoveMount{From: "auth/u/", To: "auth/v/"})

	put, remove := s.role(s.db)
	s.changes("stored", &put)
	key := s.step(s.db, Write{Kind: WritePut, Key: storage.KeptPrefix + "k", Value: s.bytes})
	s.changes("stored", &key).exception = []contractWay{waySnapshot, wayMoment, wayUndo, wayRecovery}
	for _, c := range []Command{&remove, &Prepare{Step: remove}, &ReturnEntries{Step: remove}, &BatchLogin{Transact: remove}} {
		s.takes("stored", &put, c)
	}
}

func (s *contractTable) addLeases() {
	const id = "db/creds/1"
	put, remove := s.role(s.db)
	draft := LeaseDraft{ID: id, TTL: time.Hour, MaxTTL: time.Hour, Renewable: true}
	issue, begin := &IssueLease{Step: remove, Draft: draft}, &BeginLease{Step: remove, Draft: draft}
	renew, revoke := &RenewLease{Step: remove, ID: id, Expires: s.soon, MaxTTL: time.Hour}, &RevokeLease{ID: id}
	s.takes("stored", &put, issue)
	s.takes("stored", &put, begin)
	s.takes("stored", issue, &put, renew)
	s.changes("leases.ID", issue).exception = exceptProtection // it stays to be revoked
	s.changes("leases", issue, renew).exception = exceptLeaseEnd
	s.changes("leases", issue, revoke).exception = exceptLeaseEnd
	s.changes("leases", begin, &CommitLease{Caller: s.root, ID: id})
	s.changes("leases", begin, &AbandonLease{ID: id})
	withData := &IssueLease{Step: remove, Draft: draft}
	withData.Draft.Data = s.bytes
	amend := &AmendLease{ID: id, Data: []byte("new")}
	s.takes("leases.Data", withData, amend).exception = []contractWay{waySnapshot, wayUndo} // the old data revokes nothing
	s.changes("leases", issue, revoke, &FinishRevocation{ID: id, Turn: 1}).exception = exceptLeaseEnd
	s.changes("leases", issue, revoke, &FailRevocation{ID: id, Turn: 1, Error: "e"})
	s.changes("leases", issue, revoke, &RetryRevocation{ID: id, Forced: true})
	s.changes("leases", issue, s.audit(), &PurgeDead{},
		&RevokeToken{Target: Target{Accessor: "root"}}, &EndLeases{Tokens: []token.Hash{s.root.Token}}).exception = exceptLeaseEnd

	sign := &ChangeCertificates{Step: remove, Path: "db/issue", Added: []NewCertificate{
		{Certificate: CertificateDescription{Serial: s.bytes, Issuer: "i", NotAfter: s.soon, Bytes: s.bytes}},
	}}
	s.takes("stored", &put, sign)
	s.changes("certificates", sign).exception = exceptProtection
}

func (s *contractTable) addSecrets() {
	const probe = "secrets_and_versions"
	a := SecretPath{Mount: "kv/", UUID: SecretsMountType, Name: "a"}
	b, binding := SecretPath{Mount: a.Mount, UUID: a.UUID, Name: "b"}, make([]byte, kv.BindingBytes)
	settings := kv.SettingsChange{MaxVersions: new(uint32(3))}
	s.changes("kv_configs", &ConfigureSecrets{Caller: s.root, Path: a, Settings: settings})
	s.changes(probe, &PutSecretMetadata{Caller: s.root, Path: a, Settings: settings})
	s.changes(probe, &ImportSecret{Caller: s.root, Path: a, Settings: settings})
	write := &WriteSecret{Caller: s.root, Path: a, Sealed: s.bytes, First: 1, Bindings: binding}
	s.eachChanges(probe, write, &DeleteSecret{Caller: s.root, Path: a})
	s.takes(probe, write, &ChangeSecretVersions{Caller: s.root, Path: a, Action: kv.Destroy})

	written := kv.Table{}.AddVersion("a", kv.Secret{},
		&kv.Version{Created: s.base.frozen.Header().At.Add(time.Second), Sealed: string(s.bytes), Binding: string(binding)})
	sum := written.Summarize("a")
	move := CopySecrets{Caller: s.root, From: a, To: b, Content: sum.Content, Bindings: binding, Move: true}
	s.changes(probe, write, &DeleteSecrets{Caller: s.root, Path: a, Names: sum.Names})
	s.changes(probe, write, &move)
	s.changes(probe, &ReturnSecrets{Caller: s.root, Path: a, Rows: RowsOfTable(written)})
	s.changes(probe, &RecoverSecrets{Copy: move, Rows: RowsOfTable(written)})
	s.add(effectTakesAgain, probe+".Payload", write, &move, &ChangeSecretVersions{Caller: s.root, Path: b, Action: kv.Destroy})
}

func (s *contractTable) addBudgets() {
	a := s.create("a", "root")
	a.Budgets = []budget.Limits{{Requests: 9}}
	id := token.BudgetID(binary.BigEndian.Uint64(new(sha256.Sum256([]byte("a")))[:]))
	s.takes("token_budgets", a, &SpendBudget{Caller: s.caller("a"), Cost: 1})
	s.takes("token_budgets", a, &ResizeBudget{ID: id, Requests: new(uint64(5))})
	plan, put := &PutPlan{Name: "p", Requests: new(uint64(9))}, &PutCustomer{ID: 7, Name: "c", Plan: "p"}
	s.eachChanges("plans", plan, &DeletePlan{Name: "p"})
	s.changes("customers.Name", plan, put).exception = exceptProtection
	s.takes("customers", plan, put, &DeleteCustomer{ID: 7, Name: "c"})
	key, join := s.create("a", ""), &JoinCustomer{Key: "a", ID: 7, Name: "c"}
	revoke := &RevokeToken{Target: Target{Accessor: "a"}}
	s.takes("tokens", plan, put, key, join).mistake = revoke
	s.add(effectGivesAgain, "token_budgets.Spent", plan, put, key, join, &SpendBudget{Caller: s.caller("a"), Cost: 1},
		revoke, &DeleteCustomer{ID: 7, Name: "c", EraseUsage: true}, put)
}

func (s *contractTable) addEntities() {
	amy, bob, alias := identity.ID{1}, identity.ID{2}, identity.ID{3}
	create := &PutEntity{Change: identity.EntityChange{ID: amy, Create: true}}
	policies := func(names ...string) Command {
		return &PutEntity{Change: identity.EntityChange{ID: amy, Policies: new(append([]string{}, names...))}}
	}
	s.grants("entities.Policies", create, policies("p"), policies())
	s.takes("entities", create, &DeleteEntities{IDs: []identity.ID{amy}}).exception = exceptFinal
	s.add(effectGivesAgain, "entities", create, &DeleteEntities{IDs: []identity.ID{amy}},
		&entity.ReturnEntities{Entities: []identity.EntityRow{new(identity.Entity{ID: amy, Name: "amy"}).Row()}})
	s.takes("entities.Disabled", create,
		&PutEntity{Change: identity.EntityChange{ID: amy, Disabled: new(true)}}).exception = exceptDisabledEntity
	link := &PutEntityAlias{Change: identity.AliasChange{ID: alias, Create: true, Mount: "userpass", Name: "amy", Entity: amy}}
	s.grants("entities.Aliases", create, link, &DeleteEntityAlias{ID: alias})
	s.add(effectTakesAgain, "entities.Aliases", create, link, &DeleteEntityAlias{ID: alias},
		&PutEntityAlias{Change: identity.AliasChange{ID: alias}, Repeats: true})
	s.takes("entities.Policies", create, policies("admin"), &PutEntity{Change: identity.EntityChange{ID: bob, Create: true}},
		&MergeEntities{Merge: identity.Merge{To: bob, From: []identity.ID{amy}}})
	s.eachChanges("entities", &ClaimEntity{Claim: identity.Claim{Mount: s.tokenAccessor(), Name: "amy", Entity: amy, NewAlias: alias}},
		&PruneEntities{IDs: []identity.ID{amy}, Before: s.soon})

	login := s.step(s.auth)
	login.Login = &Login{Token: s.record("a")}
	login.Login.Token.Login = token.Login{Mount: s.auth.UUID, Entity: amy.String()}
	s.takes("tokens", create, &login, &Offboard{Entity: amy}).exception = exceptDisabledEntity
}

func (s *contractTable) addGroups() {
	id, alias := identity.ID{4}, identity.ID{5}
	create := &PutGroup{Change: identity.GroupChange{ID: id, Create: true, External: new(true)}}
	s.grants("groups.Policies", create, &PutGroup{Change: identity.GroupChange{ID: id, Policies: &[]string{"p", "q"}}},
		&PutGroup{Change: identity.GroupChange{ID: id, Policies: &[]string{"p"}}})
	s.takes("groups", create, &DeleteGroup{ID: id})
	s.add(effectGivesAgain, "groups", create, &DeleteGroup{ID: id},
		&entity.ReturnGroup{Deleted: identity.DeletedGroup{Group: identity.Group{ID: id, Name: "g", External: true}}})
	link := &PutGroupAlias{Change: identity.GroupAliasChange{ID: alias, Create: true, Mount: "userpass", Name: "g", Group: id}}
	s.grants("groups.Alias", create, link, &DeleteGroupAlias{ID: alias})
	s.add(effectTakesAgain, "groups.Alias", create, link, &DeleteGroupAlias{ID: alias},
		&PutGroupAlias{Change: identity.GroupAliasChange{ID: alias}, Repeats: true})

	outside := identity.Claim{Mount: "userpass", Name: "amy", Entity: identity.ID{1}, NewAlias: identity.ID{3}}
	inside := outside
	inside.Groups = []string{"g"}
	put, remove := s.role(s.auth)
	renew := remove
	renew.Renew = &Renewal{Target: Target{Accessor: "a"}, TTL: time.Hour, MaxTTL: 9 * time.Hour}
	a, join := s.create("a", ""), &ImportLogin{Claim: inside}
	s.takes("entities.Groups", create, link, join, &ImportLogin{Claim: outside})
	for _, c := range []Command{&EntityLogin{Transact: remove, Claim: outside}, &EntityRenewal{Transact: renew, Claim: outside}} {
		s.takes("entities.Groups", a, create, link, join, c)
		s.takes("stored", a, &put, c).exception = exceptFinal
	}
}

func (s *contractTable) addMFA() {
	totp := mfa.Parameters{Algorithm: "SHA1", Digits: 6, Period: time.Minute}
	method := &PutMFAMethod{Method: mfa.Method{
		ID: "m", Issuer: "i", Parameters: totp, KeySize: 20, MaxAttempts: 5, SelfEnrollment: true,
	}}
	closed := *method
	closed.Method.SelfEnrollment, closed.Method.Version = false, 1
	s.grants("mfa_methods", method, &DeleteMFAMethod{ID: "m"})
	s.takes("mfa_methods.SelfEnrollment", method, &closed)
	enforce := &PutMFAEnforcement{Enforcement: mfa.Enforcement{
		ID: "e", Name: "e", Methods: []string{"m"}, MountTypes: []string{"userpass"},
	}}
	s.grants("mfa_enforcements.Name", method, enforce, &DeleteMFAEnforcement{Name: "e"}, enforce)

	create := &PutEntity{Change: identity.EntityChange{ID: identity.ID{1}, Create: true}}
	amy := create.Change.ID.String()
	add := &AddMFASecret{Secret: mfa.Secret{
		Method: "m", Entity: amy, ID: "s", SealedKey: s.bytes, Parameters: totp, Lockout: mfa.Lockout{Failures: 1},
	}}
	deletion := &DeleteMFAMethod{ID: "m"}
	s.changes("mfa_secrets", method, create, add).mistake = deletion
	s.changes("mfa_secrets", method, create, add, &UnlockMFASecret{Method: "m", Entity: amy})
	s.takes("mfa_secrets", method, create, add, &DestroyMFASecret{Method: "m", Entity: amy}).mistake = deletion
	s.takes("mfa_secrets", method, create, add, &VerifyMFA{
		Request: MFARequest{Deadline: s.soon}, Entity: amy, Constraints: [][]string{{"m"}},
		Attempts: []MFAAttempt{{Method: "m", SecretID: "s", Step: 9}},
	}).mistake = deletion
}

func (s *contractTable) addAdoption() {
	configure := &ConfigureAdoption{Config: AdoptionConfig{Address: "https://old.example", Until: s.soon, SealedToken: "t"}}
	adopt := &AdoptToken{Token: s.record("a")}
	adopt.Token.Created, adopt.Token.Deadline = contractStart, s.soon
	s.changes("adoption_status", configure)
	s.changes("tokens", configure, adopt)
	s.changes("adoptions", configure, adopt).exception = exceptProtection // no token is adopted twice
	s.takes("tokens", configure, adopt, &UpdateAdopted{Changes: []AdoptionChange{{Accessor: "a"}}})
}

func (s *contractTable) addMembers() {
	s.changes("members", &AnnounceMember{Member: Member{ID: "n"}})
	s.eachChanges("births", &AdmitNode{Node: Incarnation{Node: "n", ID: "1"}}, &PutSuffrage{Node: "n", Suffrage: NonVoter})
	s.eachChanges("join_tokens",
		&PutJoinToken{Hash: JoinHash{1}, TTL: time.Hour}, &UseJoinToken{Hash: JoinHash{1}, Node: NodeKey{1}})
	s.changes("trust", &PutTrust{Trust: Trust{Version: 1, Authorities: [][]byte{s.bytes}}})
	takeover := s.changes("lineage.Copy", &TakeOver{})
	takeover.inCopy, takeover.exception = true, exceptFromPrimary // the standby of a copy continues it
	s.changes("autopilot", &PutAutopilot{MinQuorum: new(uint64(3))})
	s.changes("edge_sessions", &OpenSession{Session: SessionID{1}, Node: "n"})
}

func (s *contractTable) addSite() {
	s.eachChanges("audit_devices", s.audit(), &DisableAudit{Path: "f/"})
	s.eachChanges("audit_headers", &PutAuditHeader{Header: audit.Header{Name: "h"}}, &DeleteAuditHeader{Name: "h"})
	s.eachChanges("memory_budget", &DeriveMemoryBudget{Bytes: 1 << 30, Node: "n"}, &PutMemoryBudget{Bytes: 1 << 31})
	s.eachChanges("automatic_snapshots",
		&PutSchedule{Schedule: Schedule{Name: "s", Interval: time.Hour, Retain: 1, PathPrefix: "/s", FilePrefix: "s"}},
		&RecordSnapshot{Name: "s", Run: SnapshotRun{Error: "e"}},
		&RecordFolders{Name: "s", Revision: 1, Folders: []ScheduleFolder{{Node: "n", Newest: 1}}}, &DeleteSchedule{Name: "s"})
	s.changes("archive.Location", s.archive(1, "/b"))
	s.changes("archive.Drills", &RecordDrill{Run: DrillRun{Error: "e"}})
	s.changes("archive.Drills", &ScheduleDrills{Interval: time.Hour}).exception = exceptFromPrimary
	s.eachChanges("", &Checkpoint{}, &ConfirmCheckpoint{Majority: StateHash{Index: 1}})
}

func (s *contractTable) addKeys() {
	for _, c := range []Command{
		&AddKey{Key: s.key(2)}, &PutKeyRotation{Disabled: new(true)},
		&RotateSealKey{Keys: []keyring.Key{s.key(1)}, Next: s.key(2)},
		&PutWrappedSealKey{Wrapped: keyring.WrappedKey{ID: keyring.SealID{1}, Type: "t", EnvelopeKey: s.bytes, Data: s.bytes}},
	} {
		s.changes("keyring", c).exception = exceptFromPrimary
	}
	keys := UnsealKeys{Threshold: 1, Fingerprints: []ShareFingerprint{{1}}, Applicant: JoinHash{1}, MemberKey: s.bytes}
	s.changes("unseal_keys", &PutUnsealKeys{Keys: keys})
	s.changes("unseal_keys", &AdoptUnsealKeys{Keys: keys})
}
