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
	maxWorkTokens      = 2 * reclaimStep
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
		if _, err := c.m.tokens.forest.Insert(&r, 0); err != nil {
			t.Fatal(err)
		}
	}
	var s storage.Store
	value := []byte("value")
	for i := range million {
		s = s.Put(fmt.Sprintf("users/%d", i), storage.Entry{Value: value, Version: 1})
	}
	c.m.mounts.setStorage(c.auth.UUID, s)
	for i := 0; c.m.dedup.answers.Bytes() < idempotency.TotalBytes/10*9; i++ {
		h := nthHash(-1 - i)
		c.m.dedup.answers.Add(idempotency.Record{Caller: h, Accessor: token.Accessor(fmt.Sprintf("dead%020d", i)), Key: idempotency.Key{1}, At: c.at, Memo: value})
		c.m.dedup.answers.KeepAfterDeath(h, idempotency.AfterDeath{Deadline: c.at.Add(time.Hour), Path: fmt.Sprint("auth/crowded/login/", i)})
	}
	for i := range lockout.MaxUsers {
		c.m.lockouts.failures.Fail(lockout.User{Mount: c.auth.UUID, Alias: fmt.Sprint(i)}, lockout.Rule{Threshold: 5}, c.at)
	}
	for i := range uint32(MaxSessions - 2) {
		var id SessionID
		binary.BigEndian.PutUint32(id[:], i+1)
		c.m.sessions[id] = &session{node: fmt.Sprint(i), used: c.at, results: map[uint64]Result{}}
	}
	for i := range 20 {
		c.issueLeases(c.secrets, c.root, numbered(fmt.Sprint("role/", i), 1000)...)
	}
	return c
}

// ownChains adds chains of tokens below the root token, and returns the accessors of their tops.
func (c *largeState) ownChains(chains, length int) (tops []token.Accessor) {
	f := &holderFixture{fixture: c.fixture, count: 2*million + int(c.m.tokens.forest.Created())}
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
func (c *largeState) putManyEntities() Command {
	for _, id := range firstIDs(100_000) {
		if err := c.m.identities.store.PutEntity(&identity.EntityChange{ID: id, Create: true}, identity.Stamp{}); err != nil {
			c.Fatal(err)
		}
	}
	return c.newEntity(100_000)
}

// adoptCommand adopts the nth token of an old server.
func (c *largeState) adoptCommand(n int) *AdoptToken {
	return &AdoptToken{Token: token.Record{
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
	kind Kind
	make func(c *largeState) Command
}

// workCases has a worst-case command of each kind. Destructive commands come last.
var workCases = append(mfaWorkCases(), []workCase{
	{KindInitialize, func(*largeState) Command { return &Initialize{ClusterID: "again"} }},
	{KindOpenSession, func(*largeState) Command { return &OpenSession{Session: SessionID{0xff}, Node: "n1"} }},
	{KindTick, func(*largeState) Command { return &Tick{} }},
	{KindSetClusterVersion, func(*largeState) Command { return &SetClusterVersion{Version: ClusterVersion} }},
	{KindAnnounceMember, func(*largeState) Command { return &AnnounceMember{Member: Member{ID: "n1"}} }},
	{KindAdmitNode, func(*largeState) Command { return &AdmitNode{Incarnation{"n1", "b"}} }},
	{KindPutSuffrage, func(*largeState) Command { return &PutSuffrage{"n1", NonVoter} }},
	{KindCreateToken, func(c *largeState) Command { return c.createCommand(c.root, nil) }},
	{KindRotateToken, func(c *largeState) Command { return c.rotation(nthHash(7), nthHash(3*million)) }},
	{KindRecordSelfRevocation, func(*largeState) Command { return &RecordSelfRevocation{Key: nthHash(7)} }},
	{KindRevokeKey, func(c *largeState) Command { return &RevokeKey{Caller: c.as(c.root), Key: nthHash(7)} }},
	{KindPutEntity, func(c *largeState) Command { return c.putManyEntities() }},
	{KindPutGroup, func(c *largeState) Command {
		return &PutGroup{Caller: c.as(c.root), Change: identity.GroupChange{ID: nthID(-1), Create: true, Members: new(firstIDs(identity.MaxMembers))}}
	}},
	{KindPutGroupAlias, func(c *largeState) Command { return c.externalGroup(-2, c.auth, "ops") }},
	{KindPutEntityAlias, func(c *largeState) Command { return c.newAlias(-3, nthID(0), c.auth, "amy") }},
	{KindEntityLogin, func(c *largeState) Command {
		return c.entityLogin(c.auth, "bob", numbered("g", identity.MaxClaimGroups)...)
	}},
	{KindEntityRenewal, func(c *largeState) Command { return c.entityRenewal(c.auth, nthHash(2), "bob", "ops") }},
	{KindClaimEntity, func(c *largeState) Command {
		return &ClaimEntity{Caller: c.as(c.root), Claim: c.claim(ordered.At(c.m.mounts.byPath, tokenMount), "svc")}
	}},
	{KindImportLogin, func(c *largeState) Command {
		return &ImportLogin{Caller: c.as(c.root), Claim: c.claim(c.auth, "imported", numbered("g", identity.MaxClaimGroups)...)}
	}},
	{KindConfigureAdoption, func(c *largeState) Command {
		return &ConfigureAdoption{Caller: c.as(c.root), Config: AdoptionConfig{Address: "https://old.example", Until: c.at.Add(time.Hour)}}
	}},
	{KindAdoptToken, func(c *largeState) Command { return c.adoptCommand(0) }},
	{KindUpdateAdopted, func(c *largeState) Command {
		update := &UpdateAdopted{Checked: c.at}
		for i := range MaxAdoptionChanges {
			adopt := c.adoptCommand(1 + i)
			if r := c.applyEntry(adopt)[0]; r.Code != 0 {
				c.Fatalf("adopting a token: %+v", r)
			}
			update.Changes = append(update.Changes, AdoptionChange{Accessor: adopt.Token.Accessor})
		}
		return update
	}},
	{KindDeleteEntityAlias, func(c *largeState) Command { return &DeleteEntityAlias{Caller: c.as(c.root), ID: nthID(-3)} }},
	{KindDeleteGroupAlias, func(c *largeState) Command { return &DeleteGroupAlias{Caller: c.as(c.root), ID: nthID(-2)} }},
	{KindMergeEntities, func(c *largeState) Command {
		return &MergeEntities{Caller: c.as(c.root), Merge: identity.Merge{To: nthID(identity.MaxBatch), From: firstIDs(identity.MaxMergeSources)}}
	}},
	{KindDeleteEntities, func(c *largeState) Command {
		return &DeleteEntities{Caller: c.as(c.root), IDs: firstIDs(identity.MaxBatch)}
	}},
	{KindPruneEntities, func(c *largeState) Command {
		return &PruneEntities{Caller: c.as(c.root), IDs: firstIDs(2 * identity.MaxBatch)[identity.MaxBatch:], Before: c.at}
	}},
	{KindOffboard, func(c *largeState) Command {
		return &Offboard{Caller: c.as(c.root), Entity: nthID(identity.MaxBatch), Disable: true}
	}},
	{KindDeleteGroup, func(c *largeState) Command { return &DeleteGroup{Caller: c.as(c.root), ID: nthID(-1)} }},
	{KindUseToken, func(c *largeState) Command { return &UseToken{Caller: c.as(nthHash(1))} }},
	{KindChargeToken, func(c *largeState) Command { return &ChargeToken{Caller: c.as(nthHash(1))} }},
	{KindSpendBudget, func(c *largeState) Command { return &SpendBudget{Caller: c.as(c.createBudgets().Hash), Cost: 1} }},
	{KindResizeBudget, func(c *largeState) Command {
		return &ResizeBudget{Caller: c.as(c.root), ID: c.createBudgets().Budget, Reset: true}
	}},
	{KindPutPlan, func(c *largeState) Command { return &PutPlan{Caller: c.as(c.root), Name: "free"} }},
	{KindDeletePlan, func(c *largeState) Command { return &DeletePlan{Caller: c.as(c.root), Name: "free"} }},
	{KindPutCustomer, func(c *largeState) Command {
		c.applyEntry(&PutPlan{Caller: c.as(c.root), Name: "pro"})
		return &PutCustomer{Caller: c.as(c.root), ID: 1, Name: "acme", Plan: "pro"}
	}},
	{KindJoinCustomer, func(c *largeState) Command {
		key := c.createCommand(c.root, func(rec *token.Record) { rec.Policies, rec.TTL = []string{"default"}, time.Hour })
		c.applyEntry(key)
		return &JoinCustomer{Caller: c.as(c.root), Key: key.Token.Accessor, ID: 2, Name: "joined", Plan: "pro"}
	}},
	{KindDeleteCustomer, func(c *largeState) Command { return &DeleteCustomer{Caller: c.as(c.root), ID: 1, Name: "acme"} }},
	{KindRenewToken, func(c *largeState) Command {
		return &RenewToken{Caller: c.as(c.root), Target: Target{Token: nthHash(1)}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}
	}},
	{KindPutLock, func(c *largeState) Command {
		return &PutLock{Caller: c.as(c.root), Lock: Lock{Name: "l", Filter: `"default" in policies`}}
	}},
	{KindRevokeOwn, func(c *largeState) Command {
		return &RevokeOwn{Caller: c.as(c.root), Targets: c.ownChains(MaxOwnTargets, 8)}
	}},
	{KindLockOwn, func(c *largeState) Command {
		return &LockOwn{Caller: c.as(c.root), Name: "own", Targets: c.ownChains(MaxHolderLocks, MaxOwnTokens/MaxHolderLocks)}
	}},
	{KindUnlockOwn, func(c *largeState) Command { return &UnlockOwn{Caller: c.as(c.root), Name: "own"} }},
	{KindDeleteHolderLocks, func(c *largeState) Command {
		targets := c.ownChains(1, 1)
		c.applyEntry(&LockOwn{Caller: c.as(c.root), Name: "own", Targets: targets})
		return &DeleteHolderLocks{Caller: c.as(c.root), Target: targets[0]}
	}},
	{KindDeleteLock, func(c *largeState) Command { return &DeleteLock{Caller: c.as(c.root), Name: "l"} }},
	{KindRecordUses, func(*largeState) Command {
		c := new(RecordUses)
		for i := range MaxUses {
			c.Uses = append(c.Uses, Use{Token: nthHash(i * (million / MaxUses)), At: 1})
		}
		return c
	}},
	{KindImportKeys, func(c *largeState) Command {
		keys := make([]ImportedKey, MaxImportedKeys)
		for i := range keys {
			keys[i] = ImportedKey{Hash: nthHash(4*million + i), Accessor: token.Accessor(fmt.Sprintf("key%021d", i)), DisplayName: fmt.Sprint(i)}
		}
		rec := token.Record{Type: token.Service, Path: "auth/token/create/keys", Role: "keys", TTL: time.Hour}
		return &ImportKeys{Template: CreateToken{Caller: c.as(c.root), Token: rec}, Keys: keys}
	}},
	{KindRecordUsage, func(*largeState) Command {
		c := new(RecordUsage)
		for i := range MaxUsageReports {
			c.Reports = append(c.Reports, usage.Report{Token: nthHash(i * (million / MaxUsageReports)), Last: 1})
		}
		return c
	}},
	{KindPutPolicy, func(c *largeState) Command { return &PutPolicy{Caller: c.as(c.root), Policy: policy.Policy{Name: "p"}} }},
	{KindDeletePolicy, func(c *largeState) Command { return &DeletePolicy{Caller: c.as(c.root), Name: "p"} }},
	{KindPutRole, func(c *largeState) Command { return &PutRole{Caller: c.as(c.root), Role: role.Role{Name: "r"}} }},
	{KindDeleteRole, func(c *largeState) Command { return &DeleteRole{Caller: c.as(c.root), Name: "r"} }},
	{KindPutMount, func(c *largeState) Command { return &PutMount{Caller: c.as(c.root), Mount: c.auth} }},
	{KindEnableMount, func(c *largeState) Command {
		return &EnableMount{Caller: c.as(c.root), Mount: mount.Mount{Path: "auth/new/", Type: "userpass", UUID: "new", Accessor: "new"}}
	}},
	{KindTuneMount, func(c *largeState) Command { return &TuneMount{Caller: c.as(c.root), Mount: c.auth} }},
	{KindPutJoinToken, func(c *largeState) Command {
		return &PutJoinToken{Caller: c.as(c.root), Hash: JoinHash{1}, TTL: time.Hour}
	}},
	{KindPutUnsealKeys, func(c *largeState) Command {
		return &PutUnsealKeys{Caller: c.as(c.root), Keys: sampleUnsealKeys(1, MaxUnsealKeys)}
	}},
	{KindAdoptUnsealKeys, func(c *largeState) Command {
		return &AdoptUnsealKeys{DataKeys: c.m.Keyring().Keys, Keys: sampleUnsealKeys(1, MaxUnsealKeys)}
	}},
	{KindUseJoinToken, func(*largeState) Command { return &UseJoinToken{Hash: JoinHash{1}, Node: NodeKey{1}} }},
	{KindPutTrust, func(*largeState) Command { return &PutTrust{Trust: Trust{Version: 1, Authorities: [][]byte{{1}}}} }},
	{KindPutAutopilot, func(c *largeState) Command { return &PutAutopilot{Caller: c.as(c.root)} }},
	{KindTransact, func(c *largeState) Command { return c.login(c.auth, "amy") }},
	{KindRecordLoginFailure, func(c *largeState) Command {
		return &RecordLoginFailure{Mount: c.auth.Path, UUID: c.auth.UUID, Alias: "new"}
	}},
	{KindUnlockUser, func(c *largeState) Command { return &UnlockUser{Caller: c.as(c.root), UUID: c.auth.UUID, Alias: "1"} }},
	{KindCheckpoint, func(*largeState) Command { return &Checkpoint{} }},
	{KindConfirmCheckpoint, func(*largeState) Command { return &ConfirmCheckpoint{StateHash{Index: 1}} }},
	{KindPutSchedule, func(c *largeState) Command {
		return &PutSchedule{Caller: c.as(c.root), Schedule: Schedule{Name: "s", Interval: time.Hour, Retain: 1, PathPrefix: "p", FilePrefix: "f"}}
	}},
	{KindPutArchive, func(c *largeState) Command { return &PutArchive{Caller: c.as(c.root), Config: folderArchive} }},
	{KindRecordSnapshot, func(*largeState) Command { return &RecordSnapshot{Name: "s"} }},
	{KindDeleteSchedule, func(c *largeState) Command { return &DeleteSchedule{Caller: c.as(c.root), Name: "s"} }},
	{KindPutNotice, func(c *largeState) Command {
		return &PutNotice{Caller: c.as(c.root), Notice: Notice{Name: "n", Before: time.Hour}}
	}},
	{KindRecordNotices, func(*largeState) Command { return &RecordNotices{Name: "n", Sent: []Expiry{{"a", 1}}} }},
	{KindDeleteNotice, func(c *largeState) Command { return &DeleteNotice{Caller: c.as(c.root), Name: "n"} }},
	// The recount goes on during the following commands.
	{KindPutLeaseQuota, func(c *largeState) Command { return c.leaseQuota("all", quota.Scope{}, 2*million, million) }},
	{KindDeleteLeaseQuota, func(c *largeState) Command {
		c.applyEntry(c.leaseQuota("few", quota.Scope{Mount: c.auth.Path}, 2*million, 0))
		return &DeleteLeaseQuota{Caller: c.as(c.root), Name: "few"}
	}},
	{KindPutRateQuota, func(c *largeState) Command {
		return &PutRateQuota{Caller: c.as(c.root), Quota: quota.Rate{Name: "q", Rate: "1", Interval: time.Second, GroupBy: quota.ByAddress, ID: 1}}
	}},
	{KindDeleteRateQuota, func(c *largeState) Command { return &DeleteRateQuota{Caller: c.as(c.root), Name: "q"} }},
	{KindConfigureQuotas, func(c *largeState) Command { return &ConfigureQuotas{Caller: c.as(c.root)} }},
	{KindAddCeilings, func(c *largeState) Command {
		c.m.setSwitch(SwitchDelegation, false)
		step := new(AddCeilings)
		for i := range MaxCeilingTokens {
			step.Tokens = append(step.Tokens, token.Accessor(fmt.Sprintf("%024d", i)))
		}
		return step
	}},
	{KindPutDelegation, func(c *largeState) Command { return &PutDelegation{Caller: c.as(c.root), Enforce: true} }},
	{KindPutSwitch, func(c *largeState) Command { return &PutSwitch{Caller: c.as(c.root), Switch: SwitchDelegation} }},
	{KindSettleTokens, func(c *largeState) Command {
		rec, _ := c.m.Lookup(nthHash(2), c.at)
		return &SettleTokens{Tokens: []token.Accessor{rec.Accessor}, Inherited: token.Inherited{DisplayName: "token-creator"}}
	}},
	{KindDeriveMemoryBudget, func(*largeState) Command { return &DeriveMemoryBudget{Bytes: MaxMemoryBudget, Node: "n1"} }},
	{KindPutMemoryBudget, func(c *largeState) Command { return &PutMemoryBudget{Caller: c.as(c.root)} }},
	{KindPutSetting, func(c *largeState) Command {
		return &PutSetting{Caller: c.as(c.root), Entry: setting.Entry{Key: "k", Value: []byte("v")}}
	}},
	{KindWriteSecret, func(c *largeState) Command { return c.fillSecrets().writeSecret("other") }},
	{KindChangeSecretVersions, func(c *largeState) Command {
		return &ChangeSecretVersions{Caller: c.as(c.root), Path: secretAt("long"), Action: kv.Destroy, Versions: countFrom(1, MaxChangedVersions)}
	}},
	{KindPutSecretMetadata, func(c *largeState) Command {
		return &PutSecretMetadata{Caller: c.as(c.root), Path: secretAt("long"), Exists: true}
	}},
	{KindImportSecret, func(c *largeState) Command {
		s, _ := c.m.secrets.Table(secretAt("long").UUID).Secret("long")
		return &ImportSecret{Caller: c.as(c.root), Path: secretAt("long"), Current: s.Current, Version: &ImportedVersion{Number: s.Current}}
	}},
	{KindConfigureSecrets, func(c *largeState) Command { return &ConfigureSecrets{Caller: c.as(c.root), Path: secretAt("")} }},
	{KindDeleteSecret, func(c *largeState) Command { return &DeleteSecret{Caller: c.as(c.root), Path: secretAt("long")} }},
	{KindRecoverPolicy, func(c *largeState) Command {
		return &RecoverPolicy{Caller: c.as(c.root), Policy: policy.Policy{Name: "recovered"}}
	}},
	{KindScheduleDrills, func(c *largeState) Command { return &ScheduleDrills{Caller: c.as(c.root)} }},
	{KindRecordDrill, func(*largeState) Command { return &RecordDrill{} }},
	{KindRecoverSecrets, func(c *largeState) Command { return c.largestSecretsRecovery(320, 1) }},
	{KindRecoverMount, func(c *largeState) Command { return c.largestMountRecovery(320) }},
	{KindCopySecrets, func(c *largeState) Command { return c.moveSecrets("big/", "moved/") }},
	{KindDeleteSecrets, func(c *largeState) Command { return c.deleteSecrets("moved/") }},
	{KindReplaceUnusedMount, func(c *largeState) Command {
		return &ReplaceUnusedMount{Unused: "none/", Enable: EnableMount{Caller: c.as(c.root), Mount: mount.Mount{Path: "none/", Type: "t", UUID: "n", Accessor: "n"}}}
	}},
	{KindWriteCubbyhole, func(c *largeState) Command {
		return &WriteCubbyhole{Caller: c.as(c.root), Path: "p", Value: []byte("v")}
	}},
	{KindDeleteCubbyhole, func(c *largeState) Command { return &DeleteCubbyhole{Caller: c.as(c.root), Path: "p"} }},
	{KindOnce, func(c *largeState) Command { return c.once(1, c.createCommand(c.root, nil)) }},
	{KindAddKey, func(*largeState) Command {
		return &AddKey{Key: keyring.Key{Term: 1, Cluster: "c", Seal: keyring.SealID{1}, Sealed: []byte("k")}}
	}},
	{KindRotateSealKey, func(c *largeState) Command {
		return &RotateSealKey{Keys: c.m.Keyring().Keys, Next: keyring.Key{Term: 2, Seal: keyring.SealID{1}, Sealed: []byte("k")}}
	}},
	{KindPutWrappedSealKey, func(*largeState) Command { return &PutWrappedSealKey{} }},
	{KindPutKeyRotation, func(c *largeState) Command { return &PutKeyRotation{Caller: c.as(c.root)} }},
	{KindByBatch, func(c *largeState) Command {
		o, err := NewByBatch(&BatchToken{Path: "auth/crowded/login", Created: c.at, TTL: time.Hour, Issued: c.m.StateVersion()}, &DeletePolicy{Caller: Caller{Epoch: c.m.Epoch()}, Name: "p"})
		if err != nil {
			c.Fatal(err)
		}
		return o
	}},
	{KindBatchLogin, func(c *largeState) Command { return &BatchLogin{Transact: *c.transaction(c.auth), Alias: "amy"} }},
	{KindIssueBatch, func(c *largeState) Command { return &IssueBatch{Caller: c.as(c.root)} }},
	{KindBeginLease, func(c *largeState) Command {
		step, draft := c.draft(c.secrets, c.root, "intent", "")
		return &BeginLease{step, draft}
	}},
	{KindCommitLease, func(c *largeState) Command {
		return &CommitLease{Caller: c.as(c.root), ID: "lends/intent"}
	}},
	{KindAbandonLease, func(*largeState) Command { return &AbandonLease{ID: "lends/none"} }},
	{KindIssueLease, func(c *largeState) Command {
		step, draft := c.draft(c.secrets, c.root, "one", "")
		return &IssueLease{step, draft}
	}},
	{KindChangeCertificates, func(c *largeState) Command {
		return authority{c.fixture, c.secrets}.issue(c.root, "one")
	}},
	{KindRenewLease, func(c *largeState) Command {
		step, _ := c.draft(c.secrets, c.root, "one", "")
		return &RenewLease{Step: step, ID: "lends/one", Expires: c.at.Add(time.Hour)}
	}},
	{KindRevokeLease, func(c *largeState) Command { return &RevokeLease{Caller: c.as(c.root), ID: "lends/one"} }},
	{KindFailRevocation, func(*largeState) Command { return &FailRevocation{ID: "lends/one", Turn: 1, Error: "down"} }},
	{KindRetryRevocation, func(c *largeState) Command { return &RetryRevocation{Caller: c.as(c.root), ID: "lends/one"} }},
	{KindFinishRevocation, func(*largeState) Command { return &FinishRevocation{ID: "lends/one", Turn: 1} }},
	{KindPrepare, func(c *largeState) Command { return &Prepare{Step: *c.transaction(c.auth, put("users/1", "new"))} }},
	{KindWrap, func(c *largeState) Command { return c.wrap(c.createCommand(c.root, nil)) }},
	{KindUnwrap, func(c *largeState) Command { return &Unwrap{Caller: c.as(c.root), Token: token.Hash{c.next}} }},
	{KindRevokeToken, func(c *largeState) Command {
		return &RevokeToken{Caller: c.as(c.root), Target: Target{Token: nthHash(2)}}
	}},
	{KindRevokeOrphan, func(c *largeState) Command {
		return &RevokeOrphan{Caller: c.as(c.root), Target: Target{Token: nthHash(3)}}
	}},
	{KindRevokeByFilter, func(c *largeState) Command {
		return &RevokeByFilter{Caller: c.as(c.root), Filter: `path contains "777" and "default" in policies`}
	}},
	// Deleting a role deletes all storage entries below a prefix.
	{KindTransact, func(c *largeState) Command {
		return c.transaction(c.auth, Write{Kind: WriteDeletePrefix, Key: "users/"})
	}},
	// The million tokens die.
	{KindRevokePrefix, func(c *largeState) Command { return &RevokePrefix{Caller: c.as(c.root), Prefix: "auth/crowded"} }},
	{KindCreateToken, func(c *largeState) Command {
		return c.createCommand(c.root, func(r *token.Record) { r.Hash = nthHash(million / 2) })
	}},
	{KindRevokeForce, func(c *largeState) Command { return &RevokeForce{Caller: c.as(c.root), Prefix: "lends"} }},
	{KindForRequest, func(c *largeState) Command {
		return c.forRequest("r", &RevokePrefix{Caller: c.as(c.root), Prefix: "auth/crowded/login"})
	}},
	{KindMoveMount, func(c *largeState) Command {
		return &MoveMount{Caller: c.as(c.root), From: c.auth.Path, To: "auth/moved/"}
	}},
	{KindDisableMount, func(c *largeState) Command { return &DisableMount{Caller: c.as(c.root), Path: "auth/moved/"} }},
	{KindEnableAudit, func(c *largeState) Command {
		return &EnableAudit{Caller: c.as(c.root), Device: audit.Device{Path: "a/", Type: "file"}}
	}},
	{KindPutAuditHeader, func(c *largeState) Command {
		return &PutAuditHeader{Caller: c.as(c.root), Header: audit.Header{Name: "h"}}
	}},
	{KindDeleteAuditHeader, func(c *largeState) Command { return &DeleteAuditHeader{Caller: c.as(c.root), Name: "h"} }},
	{KindPurgeDead, func(*largeState) Command { return &PurgeDead{} }},
	{KindPurgeDead, func(*largeState) Command { return &PurgeDead{After: 1, Steps: reclaimStep} }},
	{KindEndLeases, func(*largeState) Command {
		c := &EndLeases{}
		for i := range MaxEnded {
			c.Tokens = append(c.Tokens, nthHash(i))
		}
		return c
	}},
	{KindDisableAudit, func(c *largeState) Command { return &DisableAudit{Caller: c.as(c.root), Path: "a/"} }},
	{KindExpireTokens, func(c *largeState) Command {
		c.at = c.at.Add(2 * time.Hour)
		return &ExpireTokens{Limit: 1 << 31}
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
		if command.Kind() != tc.kind || r.Stale || (r.Code != 0 && tc.kind != KindInitialize) {
			t.Errorf("case %d, kind %d: %+v, want the command to have its effect", i, tc.kind, r)
		}
		if allocations > maxWorkAllocations || bytes > maxWorkBytes || r.Count > maxWorkTokens {
			t.Errorf("case %d, %T: %d allocations of %d bytes, %d tokens in one entry, at most %d of %d, and %d",
				i, command, allocations, bytes, r.Count, maxWorkAllocations, maxWorkBytes, maxWorkTokens)
		}
	}
	for c.m.ReclaimPending() {
		c.applyEntry(&Tick{})
	}
	c.check()
	if n := c.m.Tokens().Count(c.at); n > 10 {
		t.Errorf("%d tokens live at the end, want those of the last commands", n)
	}
}
