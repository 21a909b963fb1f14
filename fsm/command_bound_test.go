package fsm

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/tokenusage"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// Bounds of the work of one command, for any size of the state. Allocations and the number of
// revoked tokens measure the work without a clock. Most allocations come from the leaseStep leases
// that become revocations in the same entry.
const (
	maxWorkAllocations = 200_000
	maxWorkBytes       = 24 << 20
	maxWorkTokens      = 2 * core.ReclaimStep
)

// million is the number of tokens, source paths and storage entries.
const million = 1_000_000

// largeState is a machine with a million items of each unbounded kind, and the other kinds near
// their bounds.
type largeState struct {
	*fixture
	auth, secrets mount.Mount
}

func newLargeState(t *testing.T) *largeState {
	c := &largeState{fixture: newFixture(t)}
	c.upgradeCluster()
	c.auth, c.secrets = c.enableAuthMount("crowded"), c.enableLeaseMount("lends/")
	for i := range million {
		r := token.Record{
			Hash: nthHash(i), Accessor: token.Accessor(fmt.Sprintf("%024d", i)), Type: token.Service, Policies: []string{"default"},
			Path: fmt.Sprintf("auth/crowded/login/%d", i), Created: c.at, TTL: time.Hour, Deadline: c.at.Add(time.Hour), Renewable: true,
		}
		if _, err := c.m.Tokens.Forest.Insert(&r, 0); err != nil {
			t.Fatal(err)
		}
	}
	var s storage.Store
	value := []byte("value")
	for i := range million {
		s = s.Put(fmt.Sprintf("users/%d", i), storage.Entry{Value: value, Version: 1})
	}
	c.m.Mounts.SetStorage(c.auth.UUID, s)
	for i := 0; c.m.Dedup.Answers.Bytes() < idempotency.TotalBytes/10*9; i++ {
		h := nthHash(-1 - i)
		c.m.Dedup.Answers.Add(idempotency.Record{Caller: h, Accessor: token.Accessor(fmt.Sprintf("dead%020d", i)), Key: idempotency.Key{1}, At: c.at, Memo: value})
		c.m.Dedup.Answers.KeepAfterDeath(h, idempotency.AfterDeath{Deadline: c.at.Add(time.Hour), Path: fmt.Sprint("auth/crowded/login/", i)})
	}
	for i := range lockout.MaxUsers {
		failedlogin.Of(c.m).failures.Fail(lockout.User{Mount: c.auth.UUID, Alias: fmt.Sprint(i)}, lockout.Rule{Threshold: 5}, c.at)
	}
	for i := range uint32(core.MaxSessions - 2) {
		var id core.SessionID
		binary.BigEndian.PutUint32(id[:], i+1)
		c.m.sessions[id] = &core.session{node: fmt.Sprint(i), used: c.at, results: map[uint64]core.Result{}}
	}
	for i := range 20 {
		c.issueLeases(c.secrets, c.root, numbered(fmt.Sprint("role/", i), 1000)...)
	}
	return c
}

// ownChains adds chains of tokens below the root token, and returns the accessors of their tops.
func (c *largeState) ownChains(chains, length int) (tops []token.Accessor) {
	f := &holderFixture{fixture: c.fixture, count: 2*million + int(c.m.Tokens.Forest.Created())}
	for range chains {
		last := f.insert(c.as(c.root).Token, token.Login{})
		tops = append(tops, last.Accessor)
		for range length - 1 {
			last = f.insert(last.Hash, token.Login{})
		}
	}
	return tops
}

// putManyEntities fills the state with entities, and returns the command that adds one more.
func (c *largeState) putManyEntities() core.Command {
	for _, id := range firstIDs(100_000) {
		if err := c.m.Entities.Store.PutEntity(&identity.EntityChange{ID: id, Create: true}, identity.Stamp{}); err != nil {
			c.Fatal(err)
		}
	}
	return c.newEntity(100_000)
}

// adoptCommand adopts the nth token of an old server.
func (c *largeState) adoptCommand(n int) *adoption.AdoptToken {
	return &adoption.AdoptToken{Token: token.Record{
		Hash: nthHash(2*million + n), Accessor: token.Accessor(fmt.Sprintf("old%021d", n)), Type: token.Service, Policies: []string{"default"},
		Path: "auth/token/create", Created: c.at, TTL: time.Hour, Deadline: c.at.Add(time.Hour),
	}}
}

func nthHash(i int) (h token.Hash) {
	binary.BigEndian.PutUint64(h[:], uint64(i)*0x9E3779B97F4A7C15)
	binary.BigEndian.PutUint64(h[8:], uint64(i)+1)
	return h
}

type workCase struct {
	kind core.Kind
	make func(c *largeState) core.Command
}

// workCases has a worst-case command of each kind. Destructive commands come last.
var workCases = append(mfaWorkCases(), []workCase{
	{core.KindInitialize, func(*largeState) core.Command { return &core.Initialize{ClusterID: "again"} }},
	{core.KindOpenSession, func(*largeState) core.Command { return &core.OpenSession{Session: core.SessionID{0xff}, Node: "n1"} }},
	{core.KindTick, func(*largeState) core.Command { return &core.Tick{} }},
	{core.KindSetClusterVersion, func(*largeState) core.Command { return &core.SetClusterVersion{Version: core.ClusterVersion} }},
	{members.KindAnnounceMember, func(*largeState) core.Command { return &members.AnnounceMember{Member: members.Member{ID: "n1"}} }},
	{members.KindAdmitNode, func(*largeState) core.Command { return &members.AdmitNode{members.Incarnation{"n1", "b"}} }},
	{members.KindPutSuffrage, func(*largeState) core.Command { return &members.PutSuffrage{"n1", members.NonVoter} }},
	{core.KindCreateToken, func(c *largeState) core.Command { return c.createCommand(c.root, nil) }},
	{apikey.KindRotateToken, func(c *largeState) core.Command { return c.rotation(nthHash(7), nthHash(3*million)) }},
	{core.KindRecordSelfRevocation, func(*largeState) core.Command { return &core.RecordSelfRevocation{Key: nthHash(7)} }},
	{core.KindRevokeKey, func(c *largeState) core.Command { return &core.RevokeKey{Caller: c.as(c.root), Key: nthHash(7)} }},
	{entity.KindPutEntity, func(c *largeState) core.Command { return c.putManyEntities() }},
	{entity.KindPutGroup, func(c *largeState) core.Command {
		return &entity.PutGroup{Caller: c.as(c.root), Change: identity.GroupChange{ID: nthID(-1), Create: true, Members: new(firstIDs(identity.MaxMembers))}}
	}},
	{entity.KindPutGroupAlias, func(c *largeState) core.Command { return c.externalGroup(-2, c.auth, "ops") }},
	{entity.KindPutEntityAlias, func(c *largeState) core.Command { return c.newAlias(-3, nthID(0), c.auth, "amy") }},
	{entity.KindEntityLogin, func(c *largeState) core.Command {
		return c.entityLogin(c.auth, "bob", numbered("g", identity.MaxClaimGroups)...)
	}},
	{entity.KindEntityRenewal, func(c *largeState) core.Command { return c.entityRenewal(c.auth, nthHash(2), "bob", "ops") }},
	{entity.KindClaimEntity, func(c *largeState) core.Command {
		return &entity.ClaimEntity{Caller: c.as(c.root), Claim: c.claim(ordered.At(c.m.Mounts.Enabled, core.TokenMount), "svc")}
	}},
	{entity.KindImportLogin, func(c *largeState) core.Command {
		return &entity.ImportLogin{Caller: c.as(c.root), Claim: c.claim(c.auth, "imported", numbered("g", identity.MaxClaimGroups)...)}
	}},
	{adoption.KindConfigureAdoption, func(c *largeState) core.Command {
		return &adoption.ConfigureAdoption{Caller: c.as(c.root), Config: adoption.AdoptionConfig{Address: "https://old.example", Until: c.at.Add(time.Hour)}}
	}},
	{adoption.KindAdoptToken, func(c *largeState) core.Command { return c.adoptCommand(0) }},
	{adoption.KindUpdateAdopted, func(c *largeState) core.Command {
		update := &adoption.UpdateAdopted{Checked: c.at}
		for i := range adoption.MaxAdoptionChanges {
			adopt := c.adoptCommand(1 + i)
			if r := c.applyEntry(adopt)[0]; r.Code != 0 {
				c.Fatalf("adopting a token: %+v", r)
			}
			update.Changes = append(update.Changes, adoption.AdoptionChange{Accessor: adopt.Token.Accessor})
		}
		return update
	}},
	{entity.KindDeleteEntityAlias, func(c *largeState) core.Command {
		return &entity.DeleteEntityAlias{Caller: c.as(c.root), ID: nthID(-3)}
	}},
	{entity.KindDeleteGroupAlias, func(c *largeState) core.Command { return &entity.DeleteGroupAlias{Caller: c.as(c.root), ID: nthID(-2)} }},
	{entity.KindMergeEntities, func(c *largeState) core.Command {
		return &entity.MergeEntities{Caller: c.as(c.root), Merge: identity.Merge{To: nthID(identity.MaxBatch), From: firstIDs(identity.MaxMergeSources)}}
	}},
	{entity.KindDeleteEntities, func(c *largeState) core.Command {
		return &entity.DeleteEntities{Caller: c.as(c.root), IDs: firstIDs(identity.MaxBatch)}
	}},
	{entity.KindPruneEntities, func(c *largeState) core.Command {
		return &entity.PruneEntities{Caller: c.as(c.root), IDs: firstIDs(2 * identity.MaxBatch)[identity.MaxBatch:], Before: c.at}
	}},
	{entity.KindOffboard, func(c *largeState) core.Command {
		return &entity.Offboard{Caller: c.as(c.root), Entity: nthID(identity.MaxBatch), Disable: true}
	}},
	{entity.KindDeleteGroup, func(c *largeState) core.Command { return &entity.DeleteGroup{Caller: c.as(c.root), ID: nthID(-1)} }},
	{core.KindUseToken, func(c *largeState) core.Command { return &core.UseToken{Caller: c.as(nthHash(1))} }},
	{core.KindChargeToken, func(c *largeState) core.Command { return &core.ChargeToken{Caller: c.as(nthHash(1))} }},
	{core.KindSpendBudget, func(c *largeState) core.Command {
		return &core.SpendBudget{Caller: c.as(c.createBudgets().Hash), Cost: 1}
	}},
	{core.KindResizeBudget, func(c *largeState) core.Command {
		return &core.ResizeBudget{Caller: c.as(c.root), ID: c.createBudgets().Budget, Reset: true}
	}},
	{customer.KindPutPlan, func(c *largeState) core.Command { return &customer.PutPlan{Caller: c.as(c.root), Name: "free"} }},
	{customer.KindDeletePlan, func(c *largeState) core.Command { return &customer.DeletePlan{Caller: c.as(c.root), Name: "free"} }},
	{customer.KindPutCustomer, func(c *largeState) core.Command {
		c.applyEntry(&customer.PutPlan{Caller: c.as(c.root), Name: "pro"})
		return &customer.PutCustomer{Caller: c.as(c.root), ID: 1, Name: "acme", Plan: "pro"}
	}},
	{customer.KindJoinCustomer, func(c *largeState) core.Command {
		key := c.createCommand(c.root, func(rec *token.Record) { rec.Policies, rec.TTL = []string{"default"}, time.Hour })
		c.applyEntry(key)
		return &customer.JoinCustomer{Caller: c.as(c.root), Key: key.Token.Accessor, ID: 2, Name: "joined", Plan: "pro"}
	}},
	{customer.KindDeleteCustomer, func(c *largeState) core.Command {
		return &customer.DeleteCustomer{Caller: c.as(c.root), ID: 1, Name: "acme"}
	}},
	{core.KindRenewToken, func(c *largeState) core.Command {
		return &core.RenewToken{Caller: c.as(c.root), Target: core.Target{Token: nthHash(1)}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}
	}},
	{core.KindPutLock, func(c *largeState) core.Command {
		return &core.PutLock{Caller: c.as(c.root), Lock: core.Lock{Name: "l", Filter: `"default" in policies`}}
	}},
	{holder.KindRevokeOwn, func(c *largeState) core.Command {
		return &holder.RevokeOwn{Caller: c.as(c.root), Targets: c.ownChains(core.MaxOwnTargets, 8)}
	}},
	{holder.KindLockOwn, func(c *largeState) core.Command {
		return &holder.LockOwn{Caller: c.as(c.root), Name: "own", Targets: c.ownChains(core.MaxHolderLocks, core.MaxOwnTokens/core.MaxHolderLocks)}
	}},
	{holder.KindUnlockOwn, func(c *largeState) core.Command { return &holder.UnlockOwn{Caller: c.as(c.root), Name: "own"} }},
	{holder.KindDeleteHolderLocks, func(c *largeState) core.Command {
		targets := c.ownChains(1, 1)
		c.applyEntry(&holder.LockOwn{Caller: c.as(c.root), Name: "own", Targets: targets})
		return &holder.DeleteHolderLocks{Caller: c.as(c.root), Target: targets[0]}
	}},
	{core.KindDeleteLock, func(c *largeState) core.Command { return &core.DeleteLock{Caller: c.as(c.root), Name: "l"} }},
	{core.KindRecordUses, func(*largeState) core.Command {
		c := new(core.RecordUses)
		for i := range core.MaxUses {
			c.Uses = append(c.Uses, core.Use{Token: nthHash(i * (million / core.MaxUses)), At: 1})
		}
		return c
	}},
	{apikey.KindImportKeys, func(c *largeState) core.Command {
		keys := make([]apikey.ImportedKey, apikey.MaxImportedKeys)
		for i := range keys {
			keys[i] = apikey.ImportedKey{Hash: nthHash(4*million + i), Accessor: token.Accessor(fmt.Sprintf("key%021d", i)), DisplayName: fmt.Sprint(i)}
		}
		rec := token.Record{Type: token.Service, Path: "auth/token/create/keys", Role: "keys", TTL: time.Hour}
		return &apikey.ImportKeys{Template: core.CreateToken{Caller: c.as(c.root), Token: rec}, Keys: keys}
	}},
	{tokenusage.KindRecordUsage, func(*largeState) core.Command {
		c := new(tokenusage.RecordUsage)
		for i := range tokenusage.MaxUsageReports {
			c.Reports = append(c.Reports, usage.Report{Token: nthHash(i * (million / tokenusage.MaxUsageReports)), Last: 1})
		}
		return c
	}},
	{core.KindPutPolicy, func(c *largeState) core.Command {
		return &core.PutPolicy{Caller: c.as(c.root), Policy: policy.Policy{Name: "p"}}
	}},
	{core.KindDeletePolicy, func(c *largeState) core.Command { return &core.DeletePolicy{Caller: c.as(c.root), Name: "p"} }},
	{core.KindPutRole, func(c *largeState) core.Command {
		return &core.PutRole{Caller: c.as(c.root), Role: role.Role{Name: "r"}}
	}},
	{core.KindDeleteRole, func(c *largeState) core.Command { return &core.DeleteRole{Caller: c.as(c.root), Name: "r"} }},
	{core.KindPutMount, func(c *largeState) core.Command { return &core.PutMount{Caller: c.as(c.root), Mount: c.auth} }},
	{core.KindEnableMount, func(c *largeState) core.Command {
		return &core.EnableMount{Caller: c.as(c.root), Mount: mount.Mount{Path: "auth/new/", Type: "userpass", UUID: "new", Accessor: "new"}}
	}},
	{core.KindTuneMount, func(c *largeState) core.Command { return &core.TuneMount{Caller: c.as(c.root), Mount: c.auth} }},
	{members.KindPutJoinToken, func(c *largeState) core.Command {
		return &members.PutJoinToken{Caller: c.as(c.root), Hash: members.JoinHash{1}, TTL: time.Hour}
	}},
	{site.KindPutUnsealKeys, func(c *largeState) core.Command {
		return &site.PutUnsealKeys{Caller: c.as(c.root), Keys: sampleUnsealKeys(1, site.MaxUnsealKeys)}
	}},
	{site.KindAdoptUnsealKeys, func(c *largeState) core.Command {
		return &site.AdoptUnsealKeys{DataKeys: c.m.Keyring().Keys, Keys: sampleUnsealKeys(1, site.MaxUnsealKeys)}
	}},
	{members.KindUseJoinToken, func(*largeState) core.Command {
		return &members.UseJoinToken{Hash: members.JoinHash{1}, Node: members.NodeKey{1}}
	}},
	{members.KindPutTrust, func(*largeState) core.Command {
		return &members.PutTrust{Trust: members.Trust{Version: 1, Authorities: [][]byte{{1}}}}
	}},
	{members.KindPutAutopilot, func(c *largeState) core.Command { return &members.PutAutopilot{Caller: c.as(c.root)} }},
	{core.KindTransact, func(c *largeState) core.Command { return c.login(c.auth, "amy") }},
	{failedlogin.KindRecordLoginFailure, func(c *largeState) core.Command {
		return &failedlogin.RecordLoginFailure{Mount: c.auth.Path, UUID: c.auth.UUID, Alias: "new"}
	}},
	{failedlogin.KindUnlockUser, func(c *largeState) core.Command {
		return &failedlogin.UnlockUser{Caller: c.as(c.root), UUID: c.auth.UUID, Alias: "1"}
	}},
	{site.KindCheckpoint, func(*largeState) core.Command { return &site.Checkpoint{} }},
	{site.KindConfirmCheckpoint, func(*largeState) core.Command { return &site.ConfirmCheckpoint{site.StateHash{Index: 1}} }},
	{site.KindPutSchedule, func(c *largeState) core.Command {
		return &site.PutSchedule{Caller: c.as(c.root), Schedule: site.Schedule{Name: "s", Interval: time.Hour, Retain: 1, PathPrefix: "p", FilePrefix: "f"}}
	}},
	{site.KindPutArchive, func(c *largeState) core.Command { return &site.PutArchive{Caller: c.as(c.root), Config: folderArchive} }},
	{site.KindRecordSnapshot, func(*largeState) core.Command { return &site.RecordSnapshot{Name: "s"} }},
	{site.KindDeleteSchedule, func(c *largeState) core.Command { return &site.DeleteSchedule{Caller: c.as(c.root), Name: "s"} }},
	{notice.KindPutNotice, func(c *largeState) core.Command {
		return &notice.PutNotice{Caller: c.as(c.root), Notice: notice.Notice{Name: "n", Before: time.Hour}}
	}},
	{notice.KindRecordNotices, func(*largeState) core.Command {
		return &notice.RecordNotices{Name: "n", Sent: []notice.Expiry{{"a", 1}}}
	}},
	{notice.KindDeleteNotice, func(c *largeState) core.Command { return &notice.DeleteNotice{Caller: c.as(c.root), Name: "n"} }},
	// The recount goes on during the following commands.
	{leases.KindPutLeaseQuota, func(c *largeState) core.Command { return c.leaseQuota("all", quota.Scope{}, 2*million, million) }},
	{leases.KindDeleteLeaseQuota, func(c *largeState) core.Command {
		c.applyEntry(c.leaseQuota("few", quota.Scope{Mount: c.auth.Path}, 2*million, 0))
		return &leases.DeleteLeaseQuota{Caller: c.as(c.root), Name: "few"}
	}},
	{ratequota.KindPutRateQuota, func(c *largeState) core.Command {
		return &ratequota.PutRateQuota{Caller: c.as(c.root), Quota: quota.Rate{Name: "q", Rate: "1", Interval: time.Second, GroupBy: quota.ByAddress, ID: 1}}
	}},
	{ratequota.KindDeleteRateQuota, func(c *largeState) core.Command { return &ratequota.DeleteRateQuota{Caller: c.as(c.root), Name: "q"} }},
	{ratequota.KindConfigureQuotas, func(c *largeState) core.Command { return &ratequota.ConfigureQuotas{Caller: c.as(c.root)} }},
	{core.KindAddCeilings, func(c *largeState) core.Command {
		c.m.setSwitch(core.SwitchDelegation, false)
		step := new(core.AddCeilings)
		for i := range core.MaxCeilingTokens {
			step.Tokens = append(step.Tokens, token.Accessor(fmt.Sprintf("%024d", i)))
		}
		return step
	}},
	{core.KindPutDelegation, func(c *largeState) core.Command { return &core.PutDelegation{Caller: c.as(c.root), Enforce: true} }},
	{core.KindPutSwitch, func(c *largeState) core.Command {
		return &core.PutSwitch{Caller: c.as(c.root), Switch: core.SwitchDelegation}
	}},
	{core.KindSettleTokens, func(c *largeState) core.Command {
		rec, _ := c.m.Lookup(nthHash(2), c.at)
		return &core.SettleTokens{Tokens: []token.Accessor{rec.Accessor}, Inherited: token.Inherited{DisplayName: "token-creator"}}
	}},
	{core.KindDeriveMemoryBudget, func(*largeState) core.Command {
		return &core.DeriveMemoryBudget{Bytes: core.MaxMemoryBudget, Node: "n1"}
	}},
	{core.KindPutMemoryBudget, func(c *largeState) core.Command { return &core.PutMemoryBudget{Caller: c.as(c.root)} }},
	{core.KindPutSetting, func(c *largeState) core.Command {
		return &core.PutSetting{Caller: c.as(c.root), Entry: setting.Entry{Key: "k", Value: []byte("v")}}
	}},
	{kvstore.KindWriteSecret, func(c *largeState) core.Command { return c.fillSecrets().writeSecret("other") }},
	{kvstore.KindChangeSecretVersions, func(c *largeState) core.Command {
		return &kvstore.ChangeSecretVersions{Caller: c.as(c.root), Path: secretAt("long"), Action: kv.Destroy, Versions: countFrom(1, kvstore.MaxChangedVersions)}
	}},
	{kvstore.KindPutSecretMetadata, func(c *largeState) core.Command {
		return &kvstore.PutSecretMetadata{Caller: c.as(c.root), Path: secretAt("long"), Exists: true}
	}},
	{kvstore.KindImportSecret, func(c *largeState) core.Command {
		s, _ := kvstore.Of(c.m).Table(secretAt("long").UUID).Secret("long")
		return &kvstore.ImportSecret{Caller: c.as(c.root), Path: secretAt("long"), Current: s.Current, Version: &kvstore.ImportedVersion{Number: s.Current}}
	}},
	{kvstore.KindConfigureSecrets, func(c *largeState) core.Command {
		return &kvstore.ConfigureSecrets{Caller: c.as(c.root), Path: secretAt("")}
	}},
	{kvstore.KindDeleteSecret, func(c *largeState) core.Command {
		return &kvstore.DeleteSecret{Caller: c.as(c.root), Path: secretAt("long")}
	}},
	{recovery.KindRecoverPolicy, func(c *largeState) core.Command {
		return &recovery.RecoverPolicy{Caller: c.as(c.root), Policy: policy.Policy{Name: "recovered"}}
	}},
	{site.KindScheduleDrills, func(c *largeState) core.Command { return &site.ScheduleDrills{Caller: c.as(c.root)} }},
	{site.KindRecordDrill, func(*largeState) core.Command { return &site.RecordDrill{} }},
	{kvstore.KindRecoverSecrets, func(c *largeState) core.Command { return c.largestSecretsRecovery(320, 1) }},
	{recovery.KindRecoverMount, func(c *largeState) core.Command { return c.largestMountRecovery(320) }},
	{kvstore.KindCopySecrets, func(c *largeState) core.Command { return c.moveSecrets("big/", "moved/") }},
	{kvstore.KindDeleteSecrets, func(c *largeState) core.Command { return c.deleteSecrets("moved/") }},
	{kvstore.KindReplaceUnusedMount, func(c *largeState) core.Command {
		return &kvstore.ReplaceUnusedMount{Unused: "none/", Enable: core.EnableMount{Caller: c.as(c.root), Mount: mount.Mount{Path: "none/", Type: "t", UUID: "n", Accessor: "n"}}}
	}},
	{wrapping.KindWriteCubbyhole, func(c *largeState) core.Command {
		return &wrapping.WriteCubbyhole{Caller: c.as(c.root), Path: "p", Value: []byte("v")}
	}},
	{wrapping.KindDeleteCubbyhole, func(c *largeState) core.Command { return &wrapping.DeleteCubbyhole{Caller: c.as(c.root), Path: "p"} }},
	{core.KindOnce, func(c *largeState) core.Command { return c.once(1, c.createCommand(c.root, nil)) }},
	{core.KindAddKey, func(*largeState) core.Command {
		return &core.AddKey{Key: keyring.Key{Term: 1, Cluster: "c", Seal: keyring.SealID{1}, Sealed: []byte("k")}}
	}},
	{site.KindRotateSealKey, func(c *largeState) core.Command {
		return &site.RotateSealKey{Keys: c.m.Keyring().Keys, Next: keyring.Key{Term: 2, Seal: keyring.SealID{1}, Sealed: []byte("k")}}
	}},
	{site.KindPutWrappedSealKey, func(*largeState) core.Command { return &site.PutWrappedSealKey{} }},
	{core.KindPutKeyRotation, func(c *largeState) core.Command { return &core.PutKeyRotation{Caller: c.as(c.root)} }},
	{core.KindByBatch, func(c *largeState) core.Command {
		o, err := core.NewByBatch(&core.BatchToken{Path: "auth/crowded/login", Created: c.at, TTL: time.Hour, Issued: c.m.StateVersion()}, &core.DeletePolicy{Caller: core.Caller{Epoch: c.m.Epoch()}, Name: "p"})
		if err != nil {
			c.Fatal(err)
		}
		return o
	}},
	{core.KindBatchLogin, func(c *largeState) core.Command {
		return &core.BatchLogin{Transact: *c.transaction(c.auth), Alias: "amy"}
	}},
	{core.KindIssueBatch, func(c *largeState) core.Command { return &core.IssueBatch{Caller: c.as(c.root)} }},
	{leases.KindBeginLease, func(c *largeState) core.Command {
		step, draft := c.draft(c.secrets, c.root, "intent", "")
		return &leases.BeginLease{step, draft}
	}},
	{leases.KindCommitLease, func(c *largeState) core.Command {
		return &leases.CommitLease{Caller: c.as(c.root), ID: "lends/intent"}
	}},
	{leases.KindAbandonLease, func(*largeState) core.Command { return &leases.AbandonLease{ID: "lends/none"} }},
	{leases.KindIssueLease, func(c *largeState) core.Command {
		step, draft := c.draft(c.secrets, c.root, "one", "")
		return &leases.IssueLease{step, draft}
	}},
	{leases.KindChangeCertificates, func(c *largeState) core.Command {
		return authority{c.fixture, c.secrets}.issue(c.root, "one")
	}},
	{leases.KindRenewLease, func(c *largeState) core.Command {
		step, _ := c.draft(c.secrets, c.root, "one", "")
		return &leases.RenewLease{Step: step, ID: "lends/one", Expires: c.at.Add(time.Hour)}
	}},
	{leases.KindRevokeLease, func(c *largeState) core.Command { return &leases.RevokeLease{Caller: c.as(c.root), ID: "lends/one"} }},
	{leases.KindFailRevocation, func(*largeState) core.Command { return &leases.FailRevocation{ID: "lends/one", Turn: 1, Error: "down"} }},
	{leases.KindRetryRevocation, func(c *largeState) core.Command {
		return &leases.RetryRevocation{Caller: c.as(c.root), ID: "lends/one"}
	}},
	{leases.KindFinishRevocation, func(*largeState) core.Command { return &leases.FinishRevocation{ID: "lends/one", Turn: 1} }},
	{core.KindPrepare, func(c *largeState) core.Command {
		return &core.Prepare{Step: *c.transaction(c.auth, put("users/1", "new"))}
	}},
	{wrapping.KindWrap, func(c *largeState) core.Command { return c.wrap(c.createCommand(c.root, nil)) }},
	{wrapping.KindUnwrap, func(c *largeState) core.Command {
		return &wrapping.Unwrap{Caller: c.as(c.root), Token: token.Hash{c.next}}
	}},
	{core.KindRevokeToken, func(c *largeState) core.Command {
		return &core.RevokeToken{Caller: c.as(c.root), Target: core.Target{Token: nthHash(2)}}
	}},
	{core.KindRevokeOrphan, func(c *largeState) core.Command {
		return &core.RevokeOrphan{Caller: c.as(c.root), Target: core.Target{Token: nthHash(3)}}
	}},
	{search.KindRevokeByFilter, func(c *largeState) core.Command {
		return &search.RevokeByFilter{Caller: c.as(c.root), Filter: `path contains "777" and "default" in policies`}
	}},
	// Deleting a role deletes all storage entries below a prefix.
	{core.KindTransact, func(c *largeState) core.Command {
		return c.transaction(c.auth, core.Write{Kind: core.WriteDeletePrefix, Key: "users/"})
	}},
	// The million tokens die.
	{core.KindRevokePrefix, func(c *largeState) core.Command {
		return &core.RevokePrefix{Caller: c.as(c.root), Prefix: "auth/crowded"}
	}},
	{core.KindCreateToken, func(c *largeState) core.Command {
		return c.createCommand(c.root, func(r *token.Record) { r.Hash = nthHash(million / 2) })
	}},
	{core.KindRevokeForce, func(c *largeState) core.Command { return &core.RevokeForce{Caller: c.as(c.root), Prefix: "lends"} }},
	{core.KindForRequest, func(c *largeState) core.Command {
		return c.forRequest("r", &core.RevokePrefix{Caller: c.as(c.root), Prefix: "auth/crowded/login"})
	}},
	{core.KindMoveMount, func(c *largeState) core.Command {
		return &core.MoveMount{Caller: c.as(c.root), From: c.auth.Path, To: "auth/moved/"}
	}},
	{core.KindDisableMount, func(c *largeState) core.Command { return &core.DisableMount{Caller: c.as(c.root), Path: "auth/moved/"} }},
	{core.KindEnableAudit, func(c *largeState) core.Command {
		return &core.EnableAudit{Caller: c.as(c.root), Device: audit.Device{Path: "a/", Type: "file"}}
	}},
	{core.KindPutAuditHeader, func(c *largeState) core.Command {
		return &core.PutAuditHeader{Caller: c.as(c.root), Header: audit.Header{Name: "h"}}
	}},
	{core.KindDeleteAuditHeader, func(c *largeState) core.Command { return &core.DeleteAuditHeader{Caller: c.as(c.root), Name: "h"} }},
	{core.KindPurgeDead, func(*largeState) core.Command { return &core.PurgeDead{} }},
	{core.KindPurgeDead, func(*largeState) core.Command { return &core.PurgeDead{After: 1, Steps: core.ReclaimStep} }},
	{leases.KindEndLeases, func(*largeState) core.Command {
		c := &leases.EndLeases{}
		for i := range leases.MaxEnded {
			c.Tokens = append(c.Tokens, nthHash(i))
		}
		return c
	}},
	{core.KindDisableAudit, func(c *largeState) core.Command { return &core.DisableAudit{Caller: c.as(c.root), Path: "a/"} }},
	{core.KindExpireTokens, func(c *largeState) core.Command {
		c.at = c.at.Add(2 * time.Hour)
		return &core.ExpireTokens{Limit: 1 << 31}
	}},
}...)

// TestEveryCommandHasABound applies a command of each kind to a state of a million items. Work
// beyond the bound must continue in later entries, because an entry blocks all requests.
func TestEveryCommandHasABound(t *testing.T) {
	for _, k := range kinds() {
		if !slices.ContainsFunc(workCases, func(c workCase) bool { return c.kind == k }) {
			t.Errorf("no case for commands of kind %d", k)
		}
	}
	largeTest(t)
	c := newLargeState(t)
	var before, after runtime.MemStats
	for i, tc := range workCases {
		command := tc.make(c)
		runtime.ReadMemStats(&before)
		r := c.applyEntry(command)[0]
		runtime.ReadMemStats(&after)
		allocations, bytes := after.Mallocs-before.Mallocs, after.TotalAlloc-before.TotalAlloc
		t.Logf("%-20T %6d allocations, %8d bytes; code %d %s", command, allocations, bytes, r.Code, r.Message)
		if command.Kind() != tc.kind || r.Stale || (r.Code != 0 && tc.kind != core.KindInitialize) {
			t.Errorf("case %d, kind %d: %+v, want the command to have its effect", i, tc.kind, r)
		}
		if allocations > maxWorkAllocations || bytes > maxWorkBytes || r.Count > maxWorkTokens {
			t.Errorf("case %d, %T: %d allocations of %d bytes, %d tokens in one entry, at most %d of %d, and %d",
				i, command, allocations, bytes, r.Count, maxWorkAllocations, maxWorkBytes, maxWorkTokens)
		}
	}
	for c.m.ReclaimPending() {
		c.applyEntry(&core.Tick{})
	}
	c.check()
	if n := c.m.Tokens.Count(c.at); n > 10 {
		t.Errorf("%d tokens live at the end, want those of the last commands", n)
	}
}
