package fsm_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/binding"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/plugincatalog"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/feature/tokenusage"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// largeState is a machine with a million items of each unbounded kind, and the other kinds near
// their bounds.
type largeState struct {
	*fsmtest.Fixture
	auth, secrets mount.Mount
}

var pluginMount = mount.Mount{Path: "hosted/", Type: mount.PluginType, UUID: "uuid-hosted", Accessor: "hosted_1"}

func newLargeState(t *testing.T) *largeState {
	c := &largeState{Fixture: fsmtest.NewFixture(t)}
	c.UpgradeCluster()
	c.auth, c.secrets = c.EnableAuthMount("crowded"), c.EnableLeaseMount("lends/")
	for i := range fsmtest.Million {
		r := token.Record{
			Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprintf("%024d", i)), Type: token.Service, Policies: []string{"default"},
			Path: fmt.Sprintf("auth/crowded/login/%d", i), Created: c.At, TTL: time.Hour, Deadline: c.At.Add(time.Hour), Renewable: true,
		}
		if _, err := c.M.Tokens.Forest.Insert(&r, 0); err != nil {
			t.Fatal(err)
		}
	}
	var s storage.Store
	value := []byte("value")
	for i := range fsmtest.Million {
		s = s.Put(fmt.Sprintf("users/%d", i), storage.Entry{Value: value, Version: 1})
	}
	c.M.Mounts.SetStorage(c.auth.UUID, s)
	for i := 0; c.M.Dedup.Answers.Bytes() < idempotency.TotalBytes/10*9; i++ {
		h := fsmtest.NthHash(-1 - i)
		c.M.Dedup.Answers.Add(idempotency.Record{Caller: h, Accessor: token.Accessor(fmt.Sprintf("dead%020d", i)), Key: idempotency.Key{1}, At: c.At, Memo: value})
		c.M.Dedup.Answers.KeepAfterDeath(h, idempotency.AfterDeath{Deadline: c.At.Add(time.Hour), Path: fmt.Sprint("auth/crowded/login/", i)})
	}
	for i := range lockout.MaxUsers {
		c.M.ApplyCommand(&failedlogin.RecordLoginFailure{Mount: c.auth.Path, UUID: c.auth.UUID, Alias: fmt.Sprint(i)})
	}
	if got := len(failedlogin.Of(c.M).Failures()); got != lockout.MaxUsers {
		t.Fatalf("%d users have failed logins, want %d", got, lockout.MaxUsers)
	}
	for i := range uint32(core.MaxSessions - 2) {
		var id core.SessionID
		binary.BigEndian.PutUint32(id[:], i+1)
		if r := c.M.ApplyCommand(&core.OpenSession{Session: id, Node: fmt.Sprint(i)}); r.Code != 0 {
			t.Fatal(r.Err())
		}
	}
	for i := range 20 {
		c.IssueLeases(c.secrets, c.Root, fsmtest.Numbered(fmt.Sprint("role/", i), 1000)...)
	}
	return c
}

// ownChains adds chains of tokens below the root token, and returns the accessors of their tops.
func (c *largeState) ownChains(chains, length int) (tops []token.Accessor) {
	f := &fsmtest.HolderFixture{Fixture: c.Fixture, Count: 2*fsmtest.Million + int(c.M.Tokens.Forest.Created())}
	for range chains {
		last := f.Insert(c.As(c.Root).Token, token.Login{})
		tops = append(tops, last.Accessor)
		for range length - 1 {
			last = f.Insert(last.Hash, token.Login{})
		}
	}
	return tops
}

// putManyEntities fills the state with entities, and returns the command that adds one more.
func (c *largeState) putManyEntities() core.Command {
	for _, id := range fsmtest.FirstIDs(100_000) {
		if err := c.M.Entities.Store.PutEntity(&identity.EntityChange{ID: id, Create: true}, identity.Stamp{}); err != nil {
			c.Fatal(err)
		}
	}
	return c.NewEntity(100_000)
}

// adoptCommand adopts the nth token of an old server.
func (c *largeState) adoptCommand(n int) *adoption.AdoptToken {
	return &adoption.AdoptToken{Token: token.Record{
		Hash: fsmtest.NthHash(2*fsmtest.Million + n), Accessor: token.Accessor(fmt.Sprintf("old%021d", n)), Type: token.Service, Policies: []string{"default"},
		Path: "auth/token/create", Created: c.At, TTL: time.Hour, Deadline: c.At.Add(time.Hour),
	}}
}

type workCase struct {
	kind core.Kind
	make func(c *largeState) core.Command
}

// workCases has a worst-case command of each kind. Destructive commands come last.
var workCases = append(slices.Concat(mfaWorkCases(), ticketWorkCases()), []workCase{
	{core.KindInitialize, func(*largeState) core.Command { return &core.Initialize{ClusterID: "again"} }},
	{core.KindOpenSession, func(*largeState) core.Command { return &core.OpenSession{Session: core.SessionID{0xff}, Node: "n1"} }},
	{core.KindCreateNamespace, func(*largeState) core.Command { return fsmtest.NewNamespace(1) }},
	{core.KindDescribeNamespace, func(*largeState) core.Command {
		return &core.DescribeNamespace{ID: fsmtest.NamespaceID(1), Metadata: map[string]string{"a": "b"}}
	}},
	{core.KindInNamespace, func(c *largeState) core.Command {
		return c.InNamespace(fsmtest.NamespaceID(1), &core.PutRole{Role: role.Role{Name: "r"}})
	}},
	{core.KindAllowNamespace, func(*largeState) core.Command {
		return &core.AllowNamespace{ID: fsmtest.NamespaceID(1), Allowance: namespace.Allowance{Plugins: []string{"auth/a"}}}
	}},
	{core.KindLockNamespace, func(*largeState) core.Command {
		return &core.LockNamespace{ID: fsmtest.NamespaceID(1), Key: [32]byte{1}}
	}},
	{core.KindLimitNamespace, func(*largeState) core.Command {
		return &core.LimitNamespace{ID: fsmtest.NamespaceID(1), Limits: namespace.Limits{Rate: 1}}
	}},
	{core.KindUnlockNamespace, func(*largeState) core.Command { return &core.UnlockNamespace{ID: fsmtest.NamespaceID(1)} }},
	{core.KindDeleteNamespace, func(*largeState) core.Command { return &core.DeleteNamespace{ID: fsmtest.NamespaceID(1)} }},
	{core.KindBeginEra, func(*largeState) core.Command { return &core.BeginEra{Era: token.Era{Offset: time.Hour}} }},
	{core.KindTick, func(*largeState) core.Command { return &core.Tick{} }},
	{core.KindSetClusterVersion, func(*largeState) core.Command { return &core.SetClusterVersion{Version: core.ClusterVersion} }},
	{members.KindAnnounceMember, func(*largeState) core.Command { return &members.AnnounceMember{Member: members.Member{ID: "n1"}} }},
	{members.KindAdmitNode, func(*largeState) core.Command {
		return &members.AdmitNode{Node: members.Incarnation{Node: "n1", ID: "b"}}
	}},
	{members.KindPutSuffrage, func(*largeState) core.Command { return &members.PutSuffrage{Node: "n1", Suffrage: members.NonVoter} }},
	{core.KindCreateToken, func(c *largeState) core.Command { return c.CreateCommand(c.Root, nil) }},
	{apikey.KindRotateToken, func(c *largeState) core.Command {
		return c.Rotation(fsmtest.NthHash(7), fsmtest.NthHash(3*fsmtest.Million))
	}},
	{binding.KindReportBindingRefusal, func(*largeState) core.Command { return &binding.ReportBindingRefusal{Token: "root"} }},
	{core.KindRecordSelfRevocation, func(*largeState) core.Command { return &core.RecordSelfRevocation{Key: fsmtest.NthHash(7)} }},
	{core.KindRevokeKey, func(c *largeState) core.Command {
		return &core.RevokeKey{Caller: c.As(c.Root), Key: fsmtest.NthHash(7)}
	}},
	{entity.KindPutEntity, func(c *largeState) core.Command { return c.putManyEntities() }},
	{entity.KindPutGroup, func(c *largeState) core.Command {
		return &entity.PutGroup{Caller: c.As(c.Root), Change: identity.GroupChange{ID: fsmtest.NthID(-1), Create: true, Members: new(fsmtest.FirstIDs(identity.EarlierBounds().Members))}}
	}},
	// A return waits for the work that follows a deletion, so it precedes all deletions.
	{entity.KindReturnEntities, func(*largeState) core.Command {
		c := new(entity.ReturnEntities)
		for i := range identity.MaxBatch {
			c.Entities = append(c.Entities, new(identity.Entity{ID: fsmtest.NthID(-100 - i), Name: fmt.Sprint("returned-", i)}).Row())
		}
		return c
	}},
	{entity.KindPutGroupAlias, func(c *largeState) core.Command { return c.ExternalGroup(-2, c.auth, "ops") }},
	{entity.KindPutEntityAlias, func(c *largeState) core.Command { return c.NewAlias(-3, fsmtest.NthID(0), c.auth, "amy") }},
	{entity.KindEntityLogin, func(c *largeState) core.Command {
		return c.EntityLogin(c.auth, "bob", fsmtest.Numbered("g", identity.EarlierBounds().ClaimGroups)...)
	}},
	{entity.KindEntityRenewal, func(c *largeState) core.Command { return c.EntityRenewal(c.auth, fsmtest.NthHash(2), "bob", "ops") }},
	{entity.KindClaimEntity, func(c *largeState) core.Command {
		return &entity.ClaimEntity{Caller: c.As(c.Root), Claim: c.Claim(ordered.At(c.M.Mounts.Enabled, core.TokenMount), "svc")}
	}},
	{entity.KindImportLogin, func(c *largeState) core.Command {
		return &entity.ImportLogin{Caller: c.As(c.Root), Claim: c.Claim(c.auth, "imported", fsmtest.Numbered("g", identity.EarlierBounds().ClaimGroups)...)}
	}},
	{adoption.KindConfigureAdoption, func(c *largeState) core.Command {
		return &adoption.ConfigureAdoption{Caller: c.As(c.Root), Config: adoption.AdoptionConfig{Address: "https://old.example", Until: c.At.Add(time.Hour)}}
	}},
	{adoption.KindAdoptToken, func(c *largeState) core.Command { return c.adoptCommand(0) }},
	{adoption.KindUpdateAdopted, func(c *largeState) core.Command {
		update := &adoption.UpdateAdopted{Checked: c.At}
		for i := range adoption.MaxAdoptionChanges {
			adopt := c.adoptCommand(1 + i)
			if r := c.ApplyEntry(adopt)[0]; r.Code != 0 {
				c.Fatalf("adopting a token: %+v", r)
			}
			update.Changes = append(update.Changes, adoption.AdoptionChange{Accessor: adopt.Token.Accessor})
		}
		return update
	}},
	{entity.KindDeleteEntityAlias, func(c *largeState) core.Command {
		return &entity.DeleteEntityAlias{Caller: c.As(c.Root), ID: fsmtest.NthID(-3)}
	}},
	{entity.KindDeleteGroupAlias, func(c *largeState) core.Command {
		return &entity.DeleteGroupAlias{Caller: c.As(c.Root), ID: fsmtest.NthID(-2)}
	}},
	{entity.KindMergeEntities, func(c *largeState) core.Command {
		return &entity.MergeEntities{Caller: c.As(c.Root), Merge: identity.Merge{To: fsmtest.NthID(identity.MaxBatch), From: fsmtest.FirstIDs(identity.MaxMergeSources)}}
	}},
	{entity.KindDeleteEntities, func(c *largeState) core.Command {
		return &entity.DeleteEntities{Caller: c.As(c.Root), IDs: fsmtest.FirstIDs(identity.MaxBatch)}
	}},
	{entity.KindPruneEntities, func(c *largeState) core.Command {
		return &entity.PruneEntities{Caller: c.As(c.Root), IDs: fsmtest.FirstIDs(2 * identity.MaxBatch)[identity.MaxBatch:], Before: c.At}
	}},
	{entity.KindOffboard, func(c *largeState) core.Command {
		return &entity.Offboard{Caller: c.As(c.Root), Entity: fsmtest.NthID(identity.MaxBatch), Disable: true}
	}},
	{entity.KindDeleteGroup, func(c *largeState) core.Command {
		return &entity.DeleteGroup{Caller: c.As(c.Root), ID: fsmtest.NthID(-1)}
	}},
	{entity.KindReturnGroup, func(*largeState) core.Command {
		g := identity.Group{ID: fsmtest.NthID(-4), Name: "returned"}
		return &entity.ReturnGroup{Deleted: identity.DeletedGroup{Group: g, Members: fsmtest.FirstIDs(identity.EarlierBounds().Members)}}
	}},
	{core.KindUseToken, func(c *largeState) core.Command { return &core.UseToken{Caller: c.As(fsmtest.NthHash(1))} }},
	{core.KindChargeToken, func(c *largeState) core.Command { return &core.ChargeToken{Caller: c.As(fsmtest.NthHash(1))} }},
	{core.KindSpendBudget, func(c *largeState) core.Command {
		return &core.SpendBudget{Caller: c.As(c.createBudgets().Hash), Cost: 1}
	}},
	{core.KindResizeBudget, func(c *largeState) core.Command {
		return &core.ResizeBudget{Caller: c.As(c.Root), ID: c.createBudgets().Budget, Reset: true}
	}},
	{customer.KindPutPlan, func(c *largeState) core.Command { return &customer.PutPlan{Caller: c.As(c.Root), Name: "free"} }},
	{customer.KindDeletePlan, func(c *largeState) core.Command { return &customer.DeletePlan{Caller: c.As(c.Root), Name: "free"} }},
	{customer.KindPutCustomer, func(c *largeState) core.Command {
		c.ApplyEntry(&customer.PutPlan{Caller: c.As(c.Root), Name: "pro"})
		return &customer.PutCustomer{Caller: c.As(c.Root), ID: 1, Name: "acme", Plan: "pro"}
	}},
	{customer.KindJoinCustomer, func(c *largeState) core.Command {
		key := c.CreateCommand(c.Root, func(rec *token.Record) { rec.Policies, rec.TTL = []string{"default"}, time.Hour })
		c.ApplyEntry(key)
		return &customer.JoinCustomer{Caller: c.As(c.Root), Key: key.Token.Accessor, ID: 2, Name: "joined", Plan: "pro"}
	}},
	{customer.KindDeleteCustomer, func(c *largeState) core.Command {
		return &customer.DeleteCustomer{Caller: c.As(c.Root), ID: 1, Name: "acme"}
	}},
	{undo.KindBeginUndo, func(*largeState) core.Command { return &undo.BeginUndo{} }},
	{undo.KindUndoStep, func(c *largeState) core.Command {
		step, _ := undo.NewUndoStep(undo.Basis{Seen: c.M.StateVersion()}, nil, &core.Tick{})
		return step
	}},
	{undo.KindReturnTokens, func(c *largeState) core.Command {
		step := &undo.ReturnTokens{Basis: undo.Basis{Seen: c.M.StateVersion()}}
		for i, name := range fsmtest.Numbered("returned", undo.MaxStepTokens) {
			step.Tokens = append(step.Tokens, undo.ReturningToken{Record: token.Record{
				Hash: fsmtest.NthHash(9*fsmtest.Million + i), Accessor: token.Accessor(name), Type: token.Service, Path: "auth/returned/" + name,
			}})
		}
		return step
	}},
	{undo.KindReturnChildren, func(c *largeState) core.Command {
		names, f := fsmtest.Numbered("returned", undo.MaxStepTokens), c.M.Tokens.Forest
		parent, child := token.Accessor(names[0]), token.Accessor(names[1])
		for i, name := range fsmtest.Numbered("moved", undo.MaxMovedTokens-1) {
			rec := token.Record{
				Hash: fsmtest.NthHash(9*fsmtest.Million + len(names) + i), Accessor: token.Accessor(name), Type: token.Service, Path: "auth/returned",
			}
			if _, err := f.Insert(&rec, f.FindAccessor(child)); err != nil {
				c.Fatal(err)
			}
		}
		return &undo.ReturnChildren{Basis: undo.Basis{Seen: c.M.StateVersion()}, Parent: parent, Attach: []token.Accessor{child}}
	}},
	{recovery.KindRecordMiss, func(*largeState) core.Command {
		return &recovery.RecordMiss{Target: recovery.MissedPath, Path: "a/b", Seen: 1 << 62}
	}},
	{undo.KindFinishUndo, func(c *largeState) core.Command {
		c.ApplyEntry(&core.RevokePrefix{Prefix: "auth/returned"})
		return &undo.FinishUndo{Request: "r"}
	}},
	{undo.KindReturnCustomer, func(c *largeState) core.Command {
		a, _ := c.M.TokenBudgets().Account(2, 0)
		deleted := &undo.ReturnCustomer{Budget: a.Budget, Plan: "pro"}
		deleted.Customer.ID, deleted.Customer.Name = 1, "acme"
		return deleted
	}},
	{core.KindRenewToken, func(c *largeState) core.Command {
		return &core.RenewToken{Caller: c.As(c.Root), Target: core.Target{Token: fsmtest.NthHash(1)}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}
	}},
	{core.KindPutLock, func(c *largeState) core.Command {
		return &core.PutLock{Caller: c.As(c.Root), Lock: core.Lock{Name: "l", Filter: `"default" in policies`}}
	}},
	{holder.KindRevokeOwn, func(c *largeState) core.Command {
		return &holder.RevokeOwn{Caller: c.As(c.Root), Targets: c.ownChains(core.MaxOwnTargets, 8)}
	}},
	{holder.KindLockOwn, func(c *largeState) core.Command {
		return &holder.LockOwn{Caller: c.As(c.Root), Name: "own", Targets: c.ownChains(core.MaxHolderLocks, core.MaxOwnTokens/core.MaxHolderLocks)}
	}},
	{holder.KindUnlockOwn, func(c *largeState) core.Command { return &holder.UnlockOwn{Caller: c.As(c.Root), Name: "own"} }},
	{holder.KindDeleteHolderLocks, func(c *largeState) core.Command {
		targets := c.ownChains(1, 1)
		c.ApplyEntry(&holder.LockOwn{Caller: c.As(c.Root), Name: "own", Targets: targets})
		return &holder.DeleteHolderLocks{Caller: c.As(c.Root), Target: targets[0]}
	}},
	{core.KindDeleteLock, func(c *largeState) core.Command { return &core.DeleteLock{Caller: c.As(c.Root), Name: "l"} }},
	{core.KindRecordUses, func(*largeState) core.Command {
		c := new(core.RecordUses)
		for i := range core.MaxUses {
			c.Uses = append(c.Uses, core.Use{Token: fsmtest.NthHash(i * (fsmtest.Million / core.MaxUses)), At: 1})
		}
		return c
	}},
	{apikey.KindImportKeys, func(c *largeState) core.Command {
		keys := make([]apikey.ImportedKey, apikey.MaxImportedKeys)
		for i := range keys {
			keys[i] = apikey.ImportedKey{Hash: fsmtest.NthHash(4*fsmtest.Million + i), Accessor: token.Accessor(fmt.Sprintf("key%021d", i)), DisplayName: fmt.Sprint(i)}
		}
		rec := token.Record{Type: token.Service, Path: "auth/token/create/keys", Role: "keys", TTL: time.Hour}
		return &apikey.ImportKeys{Template: core.CreateToken{Caller: c.As(c.Root), Token: rec}, Keys: keys}
	}},
	{tokenusage.KindRecordUsage, func(*largeState) core.Command {
		c := new(tokenusage.RecordUsage)
		for i := range tokenusage.MaxUsageReports {
			c.Reports = append(c.Reports, usage.Report{Token: fsmtest.NthHash(i * (fsmtest.Million / tokenusage.MaxUsageReports)), Last: 1})
		}
		return c
	}},
	{core.KindPutPolicy, func(c *largeState) core.Command {
		return &core.PutPolicy{Caller: c.As(c.Root), Policy: policy.Policy{Name: "p"}}
	}},
	{core.KindDeletePolicy, func(c *largeState) core.Command { return &core.DeletePolicy{Caller: c.As(c.Root), Name: "p"} }},
	{core.KindPutRole, func(c *largeState) core.Command {
		return &core.PutRole{Caller: c.As(c.Root), Role: role.Role{Name: "r"}}
	}},
	{core.KindDeleteRole, func(c *largeState) core.Command { return &core.DeleteRole{Caller: c.As(c.Root), Name: "r"} }},
	{core.KindPutMount, func(c *largeState) core.Command { return &core.PutMount{Caller: c.As(c.Root), Mount: c.auth} }},
	{core.KindEnableMount, func(c *largeState) core.Command {
		return &core.EnableMount{Caller: c.As(c.Root), Mount: mount.Mount{Path: "auth/new/", Type: "userpass", UUID: "new", Accessor: "new"}}
	}},
	{core.KindTuneMount, func(c *largeState) core.Command { return &core.TuneMount{Caller: c.As(c.Root), Mount: c.auth} }},
	{members.KindPutJoinToken, func(c *largeState) core.Command {
		return &members.PutJoinToken{Caller: c.As(c.Root), Hash: members.JoinHash{1}, TTL: time.Hour}
	}},
	{site.KindPutUnsealKeys, func(c *largeState) core.Command {
		return &site.PutUnsealKeys{Caller: c.As(c.Root), Keys: fsmtest.SampleUnsealKeys(1, site.MaxUnsealKeys)}
	}},
	{site.KindAdoptUnsealKeys, func(c *largeState) core.Command {
		return &site.AdoptUnsealKeys{DataKeys: c.M.Keyring().Keys, Keys: fsmtest.SampleUnsealKeys(1, site.MaxUnsealKeys)}
	}},
	{members.KindUseJoinToken, func(*largeState) core.Command {
		return &members.UseJoinToken{Hash: members.JoinHash{1}, Node: members.NodeKey{1}}
	}},
	{members.KindPutTrust, func(*largeState) core.Command {
		return &members.PutTrust{Trust: members.Trust{Version: 1, Authorities: [][]byte{{1}}}}
	}},
	{members.KindPutAutopilot, func(c *largeState) core.Command { return &members.PutAutopilot{Caller: c.As(c.Root)} }},
	{core.KindTransact, func(c *largeState) core.Command { return c.Login(c.auth, "amy") }},
	{failedlogin.KindRecordLoginFailure, func(c *largeState) core.Command {
		return &failedlogin.RecordLoginFailure{Mount: c.auth.Path, UUID: c.auth.UUID, Alias: "new"}
	}},
	{failedlogin.KindUnlockUser, func(c *largeState) core.Command {
		return &failedlogin.UnlockUser{Caller: c.As(c.Root), UUID: c.auth.UUID, Alias: "1"}
	}},
	{site.KindCheckpoint, func(*largeState) core.Command { return &site.Checkpoint{} }},
	{site.KindConfirmCheckpoint, func(*largeState) core.Command { return &site.ConfirmCheckpoint{Majority: site.StateHash{Index: 1}} }},
	{site.KindPutSchedule, func(c *largeState) core.Command {
		return &site.PutSchedule{Caller: c.As(c.Root), Schedule: site.Schedule{Name: "s", Interval: time.Hour, Retain: 1, PathPrefix: "p", FilePrefix: "f"}}
	}},
	{site.KindPutArchive, func(c *largeState) core.Command {
		return &site.PutArchive{Caller: c.As(c.Root), Config: fsmtest.FolderArchive}
	}},
	{site.KindRecordSnapshot, func(*largeState) core.Command { return &site.RecordSnapshot{Name: "s"} }},
	{site.KindRecordFolders, func(c *largeState) core.Command {
		s, _ := site.Of(c.M).Schedule("s")
		return &site.RecordFolders{Name: "s", Revision: s.FolderRevision}
	}},
	{site.KindDeleteSchedule, func(c *largeState) core.Command { return &site.DeleteSchedule{Caller: c.As(c.Root), Name: "s"} }},
	{notice.KindPutNotice, func(c *largeState) core.Command {
		return &notice.PutNotice{Caller: c.As(c.Root), Notice: notice.Notice{Name: "n", Before: time.Hour}}
	}},
	{notice.KindRecordNotices, func(*largeState) core.Command {
		return &notice.RecordNotices{Name: "n", Sent: []notice.Expiry{{Accessor: "a", Deadline: 1}}}
	}},
	{notice.KindDeleteNotice, func(c *largeState) core.Command { return &notice.DeleteNotice{Caller: c.As(c.Root), Name: "n"} }},
	// The recount goes on during the following commands.
	{leases.KindPutLeaseQuota, func(c *largeState) core.Command {
		return c.LeaseQuota("all", quota.Selector{}, 2*fsmtest.Million, fsmtest.Million)
	}},
	{leases.KindRecordQuotaRefusals, func(*largeState) core.Command {
		return &leases.RecordQuotaRefusals{Quota: "lease-count/all", Limit: 1, Requests: fsmtest.Million}
	}},
	{leases.KindDeleteLeaseQuota, func(c *largeState) core.Command {
		c.ApplyEntry(c.LeaseQuota("few", quota.Selector{Mount: c.auth.Path}, 2*fsmtest.Million, 0))
		return &leases.DeleteLeaseQuota{Caller: c.As(c.Root), Name: "few"}
	}},
	{incident.KindPutIncident, func(c *largeState) core.Command {
		return &incident.PutIncident{Caller: c.As(c.Root), Name: "all", Source: token.Source{Method: "auth/crowded"}}
	}},
	{incident.KindReleaseIncident, func(c *largeState) core.Command { return &incident.ReleaseIncident{Name: "all"} }},
	{incident.KindEndCredentials, func(c *largeState) core.Command {
		step, source := &incident.EndCredentials{Name: "chains", Revision: 1, Tokens: c.ownChains(256, 2)}, token.Source{}
		for _, a := range step.Tokens {
			source.Tokens = append(source.Tokens, token.StepIDOf(a))
		}
		c.M.ApplyCommand(&incident.PutIncident{Name: step.Name, Source: source, End: true})
		return step
	}},
	{hosting.KindSetPluginOwner, func(c *largeState) core.Command {
		c.MustApply(&core.EnableMount{Mount: pluginMount})
		return &hosting.SetPluginOwner{Mount: pluginMount.UUID, Node: "n"}
	}},
	{hosting.KindDescribePlugin, func(c *largeState) core.Command {
		return &hosting.DescribePlugin{Mount: pluginMount.UUID, Epoch: hosting.OwnersOf(c.M).Of(pluginMount.UUID).Epoch}
	}},
	{hosting.KindWritePluginStorage, func(c *largeState) core.Command {
		return &hosting.WritePluginStorage{
			Mount: pluginMount.UUID, Epoch: hosting.OwnersOf(c.M).Of(pluginMount.UUID).Epoch,
			Write: core.Write{Kind: core.WritePut, Key: "data/k"},
		}
	}},
	{hosting.KindBeginPluginCall, func(c *largeState) core.Command {
		return &hosting.BeginPluginCall{
			Caller: c.As(c.Root), Mount: pluginMount.Path, UUID: pluginMount.UUID, MayLend: true,
			Call: hosting.PluginCall{ID: pluginMount.Path + "creds/1"},
		}
	}},
	{hosting.KindEndPluginCall, func(*largeState) core.Command {
		return &hosting.EndPluginCall{Mount: pluginMount.UUID, ID: pluginMount.Path + "creds/1", Outcome: hosting.CallLost}
	}},
	{hosting.KindDrainPlugins, func(*largeState) core.Command { return &hosting.DrainPlugins{} }},
	{hosting.KindDismissIntents, func(*largeState) core.Command {
		name := hosting.IntentName{Mount: pluginMount.UUID, ID: pluginMount.Path + "creds/1"}
		return &hosting.DismissIntents{Intents: slices.Repeat([]hosting.IntentName{name}, hosting.MaxIntents)}
	}},
	{hosting.KindAmendAnswer, func(*largeState) core.Command {
		return &hosting.AmendAnswer{Caller: fsmtest.NthHash(-1), Key: idempotency.Key{1}, Memo: []byte("memo")}
	}},
	{plugincatalog.KindRegisterPlugin, func(c *largeState) core.Command {
		return &plugincatalog.RegisterPlugin{Plugin: catalog.Plugin{Ref: catalog.Ref{Type: catalog.Auth, Name: "p"}, Command: "p"}}
	}},
	{plugincatalog.KindPinPlugin, func(c *largeState) core.Command {
		return &plugincatalog.PinPlugin{Plugin: catalog.Ref{Type: catalog.Auth, Name: "p"}}
	}},
	{plugincatalog.KindReloadPlugins, func(c *largeState) core.Command {
		return &plugincatalog.ReloadPlugins{Plugins: []catalog.Ref{{Type: catalog.Auth, Name: "p"}}, Mounts: []string{c.auth.Path}}
	}},
	{plugincatalog.KindDeregisterPlugin, func(c *largeState) core.Command {
		return &plugincatalog.DeregisterPlugin{Plugin: catalog.Ref{Type: catalog.Auth, Name: "p"}}
	}},
	{ratequota.KindPutRateQuota, func(c *largeState) core.Command {
		return &ratequota.PutRateQuota{Caller: c.As(c.Root), Quota: quota.Rate{Name: "q", Rate: "1", Interval: time.Second, GroupBy: quota.ByAddress, ID: 1}}
	}},
	{ratequota.KindDeleteRateQuota, func(c *largeState) core.Command { return &ratequota.DeleteRateQuota{Caller: c.As(c.Root), Name: "q"} }},
	{ratequota.KindConfigureQuotas, func(c *largeState) core.Command { return &ratequota.ConfigureQuotas{Caller: c.As(c.Root)} }},
	{core.KindAddCeilings, func(c *largeState) core.Command {
		(&core.PutDelegation{Enforce: false}).Apply(c.M, nil)
		step := new(core.AddCeilings)
		for i := range core.MaxCeilingTokens {
			step.Tokens = append(step.Tokens, token.Accessor(fmt.Sprintf("%024d", i)))
		}
		return step
	}},
	{core.KindPutDelegation, func(c *largeState) core.Command { return &core.PutDelegation{Caller: c.As(c.Root), Enforce: true} }},
	{core.KindPutSwitch, func(c *largeState) core.Command {
		return &core.PutSwitch{Caller: c.As(c.Root), Switch: core.SwitchDelegation}
	}},
	{core.KindSettleTokens, func(c *largeState) core.Command {
		rec, _ := c.M.Lookup(fsmtest.NthHash(2), c.At)
		return &core.SettleTokens{Tokens: []token.Accessor{rec.Accessor}, Inherited: token.Inherited{DisplayName: "token-creator"}}
	}},
	{core.KindDeriveMemoryBudget, func(*largeState) core.Command {
		return &core.DeriveMemoryBudget{Bytes: core.MaxMemoryBudget, Node: "n1"}
	}},
	{core.KindPutMemoryBudget, func(c *largeState) core.Command { return &core.PutMemoryBudget{Caller: c.As(c.Root)} }},
	{core.KindPutSetting, func(c *largeState) core.Command {
		return &core.PutSetting{Caller: c.As(c.Root), Entry: setting.Entry{Key: "k", Value: []byte("v")}}
	}},
	{kvstore.KindWriteSecret, func(c *largeState) core.Command { return c.FillSecrets().WriteSecret("other") }},
	{kvstore.KindChangeSecretVersions, func(c *largeState) core.Command {
		return &kvstore.ChangeSecretVersions{Caller: c.As(c.Root), Path: fsmtest.SecretAt("long"), Action: kv.Destroy, Versions: fsmtest.CountFrom(1, kvstore.MaxChangedVersions)}
	}},
	{kvstore.KindPutSecretMetadata, func(c *largeState) core.Command {
		return &kvstore.PutSecretMetadata{Caller: c.As(c.Root), Path: fsmtest.SecretAt("long"), Exists: true}
	}},
	{kvstore.KindImportSecret, func(c *largeState) core.Command {
		s, _ := kvstore.Of(c.M).Table(fsmtest.SecretAt("long").UUID).Secret("long")
		return &kvstore.ImportSecret{Caller: c.As(c.Root), Path: fsmtest.SecretAt("long"), Current: s.Current, Version: &kvstore.ImportedVersion{Number: s.Current}}
	}},
	{kvstore.KindConfigureSecrets, func(c *largeState) core.Command {
		return &kvstore.ConfigureSecrets{Caller: c.As(c.Root), Path: fsmtest.SecretAt("")}
	}},
	{kvstore.KindDeleteSecret, func(c *largeState) core.Command {
		return &kvstore.DeleteSecret{Caller: c.As(c.Root), Path: fsmtest.SecretAt("long")}
	}},
	{recovery.KindRecoverPolicy, func(c *largeState) core.Command {
		return &recovery.RecoverPolicy{Caller: c.As(c.Root), Policy: policy.Policy{Name: "recovered"}}
	}},
	{site.KindScheduleDrills, func(c *largeState) core.Command { return &site.ScheduleDrills{Caller: c.As(c.Root)} }},
	{site.KindRecordDrill, func(*largeState) core.Command { return &site.RecordDrill{} }},
	{kvstore.KindRecoverSecrets, func(c *largeState) core.Command { return c.LargestSecretsRecovery(320, 1) }},
	{recovery.KindRecoverMount, func(c *largeState) core.Command { return c.LargestMountRecovery(320) }},
	{recovery.KindStageContent, func(c *largeState) core.Command {
		return &recovery.StageContent{Mount: "staged", Accessor: "staged", Digest: recovery.Digest{1}, Entries: c.LargestMountRecovery(320).Entries}
	}},
	{recovery.KindReturnNamespace, func(*largeState) core.Command { return fsmtest.ReturnedNamespace(fsmtest.NamespaceID(2)) }},
	{recovery.KindOpenNamespace, func(*largeState) core.Command { return &recovery.OpenNamespace{ID: fsmtest.NamespaceID(2)} }},
	{undo.KindReturnRetained, func(c *largeState) core.Command { return &undo.ReturnRetained{Request: c.retain("returned")} }},
	{recovery.KindEraseRetained, func(c *largeState) core.Command { return &recovery.EraseRetained{Request: c.retain("erased")} }},
	{recovery.KindReturnGroups, func(*largeState) core.Command {
		return &recovery.ReturnGroups{Mount: "staged", Stage: recovery.Digest{1}, First: true}
	}},
	{recovery.KindReturnMount, func(*largeState) core.Command {
		mt := mount.Mount{Path: "staged/", Type: "t", UUID: "staged", Accessor: "staged"}
		return &recovery.ReturnMount{Enable: core.EnableMount{Mount: mt}, Stage: recovery.Digest{1}}
	}},
	{recovery.KindReturnEntries, func(c *largeState) core.Command {
		step := c.Transaction(c.M.Mounts.MountByUUID("staged"))
		for _, e := range c.LargestMountRecovery(320).Entries {
			step.Writes = append(step.Writes, fsmtest.Put("more/"+e.Key, string(e.Value)))
		}
		return &recovery.ReturnEntries{Step: *step}
	}},
	{kvstore.KindReturnSecrets, func(c *largeState) core.Command {
		return &kvstore.ReturnSecrets{Caller: c.As(c.Root), Path: fsmtest.SecretAt(""), Rows: c.LargestSecretsRecovery(320, 1).Rows}
	}},
	{kvstore.KindCopySecrets, func(c *largeState) core.Command { return c.MoveSecrets("big/", "moved/") }},
	{kvstore.KindDeleteSecrets, func(c *largeState) core.Command { return c.DeleteSecrets("moved/") }},
	{kvstore.KindReplaceUnusedMount, func(c *largeState) core.Command {
		return &kvstore.ReplaceUnusedMount{Unused: "none/", Enable: core.EnableMount{Caller: c.As(c.Root), Mount: mount.Mount{Path: "none/", Type: "t", UUID: "n", Accessor: "n"}}}
	}},
	{wrapping.KindWriteCubbyhole, func(c *largeState) core.Command {
		return &wrapping.WriteCubbyhole{Caller: c.As(c.Root), Path: "p", Value: []byte("v")}
	}},
	{wrapping.KindDeleteCubbyhole, func(c *largeState) core.Command { return &wrapping.DeleteCubbyhole{Caller: c.As(c.Root), Path: "p"} }},
	{core.KindOnce, func(c *largeState) core.Command { return c.Once(1, c.CreateCommand(c.Root, nil)) }},
	{core.KindAddKey, func(*largeState) core.Command {
		return &core.AddKey{Key: keyring.Key{Term: 1, Cluster: "c", Seal: keyring.SealID{1}, Sealed: []byte("k")}}
	}},
	{site.KindRotateSealKey, func(c *largeState) core.Command {
		return &site.RotateSealKey{Keys: c.M.Keyring().Keys, Next: keyring.Key{Term: 2, Seal: keyring.SealID{1}, Sealed: []byte("k")}}
	}},
	{site.KindPutWrappedSealKey, func(*largeState) core.Command { return &site.PutWrappedSealKey{} }},
	{core.KindPutKeyRotation, func(c *largeState) core.Command { return &core.PutKeyRotation{Caller: c.As(c.Root)} }},
	{core.KindByBatch, func(c *largeState) core.Command {
		o, err := core.NewByBatch(&core.BatchToken{Path: "auth/crowded/login", Created: c.At, TTL: time.Hour, Issued: c.M.StateVersion()}, &core.DeletePolicy{Caller: core.Caller{Epoch: c.M.Epoch()}, Name: "p"})
		if err != nil {
			c.Fatal(err)
		}
		return o
	}},
	{core.KindBatchLogin, func(c *largeState) core.Command {
		return &core.BatchLogin{Transact: *c.Transaction(c.auth), Alias: "amy"}
	}},
	{core.KindIssueBatch, func(c *largeState) core.Command { return &core.IssueBatch{Caller: c.As(c.Root)} }},
	{leases.KindBeginLease, func(c *largeState) core.Command {
		step, draft := c.Draft(c.secrets, c.Root, "intent", "")
		return &leases.BeginLease{Step: step, Draft: draft}
	}},
	{leases.KindCommitLease, func(c *largeState) core.Command {
		return &leases.CommitLease{Caller: c.As(c.Root), ID: "lends/intent"}
	}},
	{leases.KindTakeOver, func(*largeState) core.Command { return &leases.TakeOver{} }},
	{leases.KindAbandonLease, func(*largeState) core.Command { return &leases.AbandonLease{ID: "lends/none"} }},
	{leases.KindAmendLease, func(*largeState) core.Command { return &leases.AmendLease{ID: "lends/intent", Data: []byte("new")} }},
	{leases.KindIssueLease, func(c *largeState) core.Command {
		step, draft := c.Draft(c.secrets, c.Root, "one", "")
		return &leases.IssueLease{Step: step, Draft: draft}
	}},
	{leases.KindChangeCertificates, func(c *largeState) core.Command {
		return fsmtest.Authority{Fixture: c.Fixture, Mount: c.secrets}.Issue(c.Root, "one")
	}},
	{leases.KindRenewLease, func(c *largeState) core.Command {
		step, _ := c.Draft(c.secrets, c.Root, "one", "")
		return &leases.RenewLease{Step: step, ID: "lends/one", Expires: c.At.Add(time.Hour)}
	}},
	{leases.KindRevokeLease, func(c *largeState) core.Command { return &leases.RevokeLease{Caller: c.As(c.Root), ID: "lends/one"} }},
	{leases.KindFailRevocation, func(*largeState) core.Command { return &leases.FailRevocation{ID: "lends/one", Turn: 1, Error: "down"} }},
	{leases.KindRetryRevocation, func(c *largeState) core.Command {
		return &leases.RetryRevocation{Caller: c.As(c.Root), ID: "lends/one"}
	}},
	{leases.KindFinishRevocation, func(*largeState) core.Command { return &leases.FinishRevocation{ID: "lends/one", Turn: 1} }},
	{core.KindPrepare, func(c *largeState) core.Command {
		return &core.Prepare{Step: *c.Transaction(c.auth, fsmtest.Put("users/1", "new"))}
	}},
	{wrapping.KindWrap, func(c *largeState) core.Command { return c.Wrap(c.CreateCommand(c.Root, nil)) }},
	{wrapping.KindUnwrap, func(c *largeState) core.Command {
		return &wrapping.Unwrap{Caller: c.As(c.Root), Token: token.Hash{c.Next}}
	}},
	{core.KindRevokeToken, func(c *largeState) core.Command {
		return &core.RevokeToken{Caller: c.As(c.Root), Target: core.Target{Token: fsmtest.NthHash(2)}}
	}},
	{core.KindRevokeOrphan, func(c *largeState) core.Command {
		return &core.RevokeOrphan{Caller: c.As(c.Root), Target: core.Target{Token: fsmtest.NthHash(3)}}
	}},
	{search.KindRevokeByFilter, func(c *largeState) core.Command {
		return &search.RevokeByFilter{Caller: c.As(c.Root), Filter: `path contains "777" and "default" in policies`}
	}},
	// Deleting a role deletes all storage entries below a prefix.
	{core.KindTransact, func(c *largeState) core.Command {
		return c.Transaction(c.auth, core.Write{Kind: core.WriteDeletePrefix, Key: "users/"})
	}},
	// The million tokens die.
	{core.KindRevokePrefix, func(c *largeState) core.Command {
		return &core.RevokePrefix{Caller: c.As(c.Root), Prefix: "auth/crowded"}
	}},
	{core.KindCreateToken, func(c *largeState) core.Command {
		return c.CreateCommand(c.Root, func(r *token.Record) { r.Hash = fsmtest.NthHash(fsmtest.Million / 2) })
	}},
	{core.KindRevokeForce, func(c *largeState) core.Command { return &core.RevokeForce{Caller: c.As(c.Root), Prefix: "lends"} }},
	{core.KindForRequest, func(c *largeState) core.Command {
		return c.ForRequest("r", &core.RevokePrefix{Caller: c.As(c.Root), Prefix: "auth/crowded/login"})
	}},
	{core.KindMoveMount, func(c *largeState) core.Command {
		return &core.MoveMount{Caller: c.As(c.Root), From: c.auth.Path, To: "auth/moved/"}
	}},
	{core.KindDisableMount, func(c *largeState) core.Command { return &core.DisableMount{Caller: c.As(c.Root), Path: "auth/moved/"} }},
	{core.KindEnableAudit, func(c *largeState) core.Command {
		return &core.EnableAudit{Caller: c.As(c.Root), Device: audit.Device{Path: "a/", Type: "file"}}
	}},
	{core.KindPutAuditHeader, func(c *largeState) core.Command {
		return &core.PutAuditHeader{Caller: c.As(c.Root), Header: audit.Header{Name: "h"}}
	}},
	{core.KindDeleteAuditHeader, func(c *largeState) core.Command { return &core.DeleteAuditHeader{Caller: c.As(c.Root), Name: "h"} }},
	{core.KindPurgeDead, func(*largeState) core.Command { return &core.PurgeDead{} }},
	{core.KindPurgeDead, func(*largeState) core.Command { return &core.PurgeDead{After: 1, Steps: core.ReclaimStep} }},
	{leases.KindEndLeases, func(*largeState) core.Command {
		c := &leases.EndLeases{}
		for i := range leases.MaxEnded {
			c.Tokens = append(c.Tokens, fsmtest.NthHash(i))
		}
		return c
	}},
	{core.KindDisableAudit, func(c *largeState) core.Command { return &core.DisableAudit{Caller: c.As(c.Root), Path: "a/"} }},
	{core.KindExpireTokens, func(c *largeState) core.Command {
		c.At = c.At.Add(2 * time.Hour)
		return &core.ExpireTokens{Limit: 1 << 31}
	}},
}...)

// TestEveryCommandHasABound applies a command of each kind to a state of a million items. Work
// beyond the bound must continue in later entries, because an entry blocks all requests.
func TestEveryCommandHasABound(t *testing.T) {
	for _, k := range fsmtest.Kinds() {
		if !slices.ContainsFunc(workCases, func(c workCase) bool { return c.kind == k }) {
			t.Errorf("no case for commands of kind %d", k)
		}
	}
	fsmtest.LargeTest(t)
	c := newLargeState(t)
	var before, after runtime.MemStats
	for i, tc := range workCases {
		command := tc.make(c)
		runtime.ReadMemStats(&before)
		r := c.ApplyEntry(command)[0]
		runtime.ReadMemStats(&after)
		allocations, bytes := after.Mallocs-before.Mallocs, after.TotalAlloc-before.TotalAlloc
		t.Logf("%-20T %6d allocations, %8d bytes; code %d %s", command, allocations, bytes, r.Code, r.Message)
		if command.Kind() != tc.kind || r.Stale || (r.Code != 0 && tc.kind != core.KindInitialize) {
			t.Errorf("case %d, kind %d: %+v, want the command to have its effect", i, tc.kind, r)
		}
		if allocations > fsmtest.MaxWorkAllocations || bytes > fsmtest.MaxWorkBytes || r.Count > fsmtest.MaxWorkTokens {
			t.Errorf("case %d, %T: %d allocations of %d bytes, %d tokens in one entry, at most %d of %d, and %d",
				i, command, allocations, bytes, r.Count, fsmtest.MaxWorkAllocations, fsmtest.MaxWorkBytes, fsmtest.MaxWorkTokens)
		}
	}
	for c.M.ReclaimPending() {
		c.ApplyEntry(&core.Tick{})
	}
	c.Check()
	if n := c.M.Tokens.Count(c.At); n > 10 {
		t.Errorf("%d tokens live at the end, want those of the last commands", n)
	}
}

// retain disables a new mount with many keys, and returns the ID of that request.
func (c *largeState) retain(name string) string {
	mt := mount.Mount{Path: name + "/", Type: "ssh", UUID: name, Accessor: name}
	c.ApplyEntry(&core.EnableMount{Mount: mt})
	for _, key := range fsmtest.Numbered(storage.KeptPrefix+"issuer/", 5000) {
		c.ApplyEntry(c.Transaction(mt, fsmtest.Put(key, "{}")))
	}
	c.ApplyEntry(&core.DisableMount{Path: mt.Path, Retention: &core.Retention{Request: name, Rules: []core.RetentionRule{
		{Type: "ssh", Prefix: storage.KeptPrefix + "issuer/", Protected: true},
	}}})
	return name
}

// mfaWorkCases returns the cases of TestEveryCommandHasABound.
func mfaWorkCases() []workCase {
	entity := identity.ID{0xfa, 1}.String()
	return []workCase{
		{loginmfa.KindPutMFAMethod, func(c *largeState) core.Command { return c.PutMFAMethod("m") }},
		{loginmfa.KindPutMFAEnforcement, func(c *largeState) core.Command {
			e := mfa.Enforcement{ID: "e", Name: "e", Methods: []string{"m"}, Groups: mfa.SortedSet(fsmtest.Numbered("group", mfa.EarlierBounds().Targets))}
			return &loginmfa.PutMFAEnforcement{Caller: c.As(c.Root), Enforcement: e}
		}},
		{loginmfa.KindAddMFASecret, func(c *largeState) core.Command { return c.AddMFASecret(c.AddMFAEntity(1), "s") }},
		{loginmfa.KindVerifyMFA, func(c *largeState) core.Command { return c.VerifyMFA(entity, "s", 100) }},
		{loginmfa.KindUnlockMFASecret, func(c *largeState) core.Command {
			return &loginmfa.UnlockMFASecret{Caller: c.As(c.Root), Method: "m", Entity: entity}
		}},
		{loginmfa.KindDestroyMFASecret, func(c *largeState) core.Command {
			return &loginmfa.DestroyMFASecret{Caller: c.As(c.Root), Method: "m", Entity: entity}
		}},
		{loginmfa.KindDeleteMFAEnforcement, func(c *largeState) core.Command {
			return &loginmfa.DeleteMFAEnforcement{Caller: c.As(c.Root), Name: "e"}
		}},
		{loginmfa.KindDeleteMFAMethod, func(c *largeState) core.Command {
			for _, id := range fsmtest.Numbered("entity", fsmtest.MaxWorkAllocations/2) {
				loginmfa.Of(c.M).Table.PutSecret(c.AddMFASecret(id, "s").Secret)
			}
			return &loginmfa.DeleteMFAMethod{Caller: c.As(c.Root), ID: "m"}
		}},
	}
}

// ticketWorkCases returns the cases of tickets. The requester has as many requests as it may have.
func ticketWorkCases() []workCase {
	var amy, bob token.Hash
	var requests []token.Accessor
	ask := func(c *largeState) core.Command {
		request := c.RequestAccess(amy, fsmtest.ProdOffer)
		requests = append(requests, request.ID)
		return request
	}
	var approve *ticket.ApproveAccess
	return []workCase{
		{ticket.KindPutOffer, func(*largeState) core.Command { return &ticket.PutOffer{Offer: fsmtest.ProdOffer} }},
		{ticket.KindRequestAccess, func(c *largeState) core.Command {
			amy = c.ApplyEntry(c.PersonLogin(c.auth, "requester"))[0].Token.Hash
			bob = c.ApplyEntry(c.PersonLogin(c.auth, "approver"))[0].Token.Hash
			for range ticket.MaxRequests - 1 {
				c.ApplyEntry(ask(c))
			}
			return ask(c)
		}},
		{ticket.KindApproveAccess, func(c *largeState) core.Command {
			approve = c.ApproveAccess(bob, requests[0])
			return approve
		}},
		{ticket.KindCollectAccess, func(c *largeState) core.Command { return c.CollectAccess(amy, requests[0], approve.ID) }},
		{ticket.KindDenyAccess, func(c *largeState) core.Command {
			return &ticket.DenyAccess{Caller: c.As(bob), Request: requests[1], Offer: fsmtest.ProdOffer.Name}
		}},
		{ticket.KindIssueTicket, func(c *largeState) core.Command {
			return &ticket.IssueTicket{Caller: c.As(amy), Key: amy, ID: "code", Purpose: "code", TTL: time.Minute}
		}},
		{ticket.KindRedeemTicket, func(c *largeState) core.Command {
			return &ticket.RedeemTicket{Key: amy, Purpose: "code", Epoch: c.M.Epoch(), Token: c.CreateCommand(amy, nil).Token}
		}},
		{ticket.KindDeleteOffer, func(*largeState) core.Command { return &ticket.DeleteOffer{Name: fsmtest.ProdOffer.Name} }},
	}
}

// createBudgets makes a token with the longest chain of budgets.
func (c *largeState) createBudgets() *token.Record {
	create := c.CreateCommand(c.Root, nil)
	create.Budgets = slices.Repeat([]budget.Limits{{Requests: 5}}, budget.MaxDepth)
	return c.ApplyEntry(create)[0].Token
}
