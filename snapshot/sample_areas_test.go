package snapshot

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// sampleAt is sample with a login method and a KV mount, at a cluster version.
func sampleAt(t testing.TB, version uint32) *builder {
	b := sample(t, 12)
	for _, mt := range []mount.Mount{
		{Path: "auth/staff/", Type: "userpass", UUID: "uuid-staff", Accessor: "auth_staff"},
		{Path: "kv/", Type: fsm.SecretsMountType, UUID: "uuid-kv", Accessor: "kv_1"},
	} {
		b.applyEach(&fsm.EnableMount{Mount: mt})
	}
	b.applyEach(&fsm.SetClusterVersion{Version: version})
	return b
}

// applyEach applies each command in an entry of its own.
func (b *builder) applyEach(cs ...fsm.Command) {
	b.t.Helper()
	for _, c := range cs {
		b.apply(fsm.Group{}, c)
	}
}

// as returns the token n of the sample as a caller.
func (b *builder) as(n byte) fsm.Caller {
	return fsm.Caller{Token: token.Hash{2, n}, Epoch: b.machine.Epoch()}
}

func accessorOf(n int) token.Accessor { return token.Accessor(fmt.Sprintf("%024d", n)) }

// sampleTokenControls makes a machine with locks, budgets, receipts, usage and notices.
func sampleTokenControls(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 6)
	const holder, held, lastUse = 8, 12, 1
	create := child(held, token.Hash{2, holder}, b.machine.Epoch()).(*fsm.CreateToken)
	create.Token.TrackUsage, create.Budgets = true, []budget.Limits{{Requests: 100, Tokens: 5}}
	until := sampleTime.Add(time.Hour)
	b.applyEach(
		create,
		&fsm.RecordUsage{Reports: []usage.Report{{
			Token: create.Token.Hash, Counts: usage.Counts{Allowed: 3, Refused: 1}, Last: sampleTime,
			Origin: usage.Origin{Client: usage.Address{15: 1}},
		}}},
		&fsm.LockOwn{Caller: b.as(holder), Targets: []token.Accessor{accessorOf(held)}, Name: "own", Reason: "why", Until: until},
		&fsm.PutLock{Lock: fsm.Lock{
			Name: "team", Filter: `meta.a == "1"`, Reason: "why", Created: sampleTime, Until: until,
			Dialect: filter.Current, Descendants: true,
		}},
		&fsm.ChargeToken{Caller: b.as(lastUse), Key: receipt.Key{1}},
		&fsm.RevokeByFilter{Filter: `meta.a == "2"`, Dialect: filter.Current},
		&fsm.RevokePrefix{Prefix: "auth/gone"},
		&fsm.PutNotice{Notice: fsm.Notice{
			Name: "soon", Filter: `role == "ci"`, Before: time.Hour, Receiver: []byte("sealed"), Dialect: filter.Current,
		}},
		&fsm.RecordNotices{Name: "soon", Sent: []fsm.Expiry{{Accessor: accessorOf(6), Deadline: until}}, Error: "no answer"},
	)
	return b.machine
}

// sampleRevokedFilters makes a machine with a revocation that remembers a lock and an owner.
func sampleRevokedFilters(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 11)
	b.applyEach(
		&fsm.PutLock{Lock: fsm.Lock{Name: "team", Filter: `meta.a == "9"`, Created: sampleTime, Dialect: filter.Current}},
		&fsm.RevokeByFilter{Filter: `locked == true or group == "staff"`, Dialect: filter.Current},
		&fsm.RevokeByFilter{Filter: `meta.user == "Amy"`, Dialect: filter.Current},
	)
	return b.machine
}

// sampleAdoptionHold makes a machine whose revocations wait for the old server.
func sampleAdoptionHold(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 7)
	byID := fsm.OwedRevocation{Key: fsm.OwedTokenKey(token.Hash{9}), Sealed: "sealed"}
	b.applyEach(
		&fsm.ConfigureAdoption{Config: fsm.AdoptionConfig{Address: fsm.NoAdoptionAddress}},
		&fsm.UpdateAdopted{Owed: []fsm.OwedRevocation{byID}, OwnBarred: true},
		&fsm.RevokeToken{Target: fsm.Target{Accessor: "unknown"}},
		&fsm.RevokePrefix{Prefix: "auth/old"},
	)
	return b.machine
}

// sampleSuspension makes a machine with every field of an adoption's hold, after the end of the adoption.
func sampleSuspension(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 7)
	until, amy := sampleTime.Add(time.Hour), identity.ID{1}
	adopted := func(n byte, accessor token.Accessor) *fsm.AdoptToken {
		return &fsm.AdoptToken{IssueTime: sampleTime, HasParent: true, Token: token.Record{
			Hash: token.Hash{n}, Accessor: accessor, Type: token.Service, Path: "auth/token/create",
			Policies: []string{"maker"}, TTL: time.Hour, Created: sampleTime, Deadline: until,
		}}
	}
	login := token.Record{
		Hash: token.Hash{5}, Accessor: "holder", Type: token.Service, Path: "auth/staff/login/amy",
		Policies: []string{"default"}, TTL: time.Hour, Login: token.Login{Mount: "uuid-staff", Entity: amy.String()},
	}
	b.applyEach(
		&fsm.PutEntity{Change: identity.EntityChange{ID: amy, Create: true, Name: new("amy")}},
		&fsm.Transact{
			Caller: fsm.Caller{Epoch: b.caller().Epoch}, Mount: "auth/staff/", UUID: "uuid-staff", Login: &fsm.Login{Token: login},
		},
		&fsm.ConfigureAdoption{Config: fsm.AdoptionConfig{
			Address: "https://old.example", SealedToken: "sealed", Until: until, CheckInterval: time.Minute,
			Namespace: "team", ClientCert: "pem", SealedKey: "key",
		}},
		adopted(3, "parent"),
		adopted(4, "child"),
		&fsm.RevokeToken{Target: fsm.Target{Accessor: "parent"}},
	)
	b.applyEach(
		&fsm.RevokeOwn{Caller: fsm.Caller{Token: login.Hash, Epoch: b.caller().Epoch}, Entity: true, Unadopted: `role == "ci"`},
		&fsm.UpdateAdopted{Swept: 2, Survivors: fsm.Survivors{Suspects: sampleTime, Holders: []string{amy.String()}}},
		&fsm.UpdateAdopted{Error: "the old server is down"},
		&fsm.ConfigureAdoption{Detach: true},
	)
	for range 1025 { // forgets the revocations by path, which leaves the hold incomplete
		b.applyEach(&fsm.RevokePrefix{Prefix: "database"})
	}
	b.applyEach(&fsm.RevokePrefix{Prefix: "auth/old"})
	hold := reflect.ValueOf(b.machine.Adoptions().Hold)
	for i := range hold.NumField() {
		if hold.Field(i).IsZero() {
			t.Errorf("the sample lacks the field %s of the hold", hold.Type().Field(i).Name)
		}
	}
	return b.machine
}

// sampleKeys makes a machine with a rotated, an imported and an adopted token.
func sampleKeys(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 6)
	until := sampleTime.Add(time.Hour)
	orphan := token.Record{
		Hash: token.Hash{3}, Accessor: "adopted", Type: token.Service, Path: "auth/token/create/ci", Role: "ci",
		Policies: []string{"default"}, TTL: time.Hour, Created: sampleTime, Deadline: until,
	}
	b.applyEach(
		&fsm.ImportKeys{
			Template: fsm.CreateToken{Caller: b.caller(), Token: orphan},
			Keys:     []fsm.ImportedKey{{Hash: token.Hash{4}, Accessor: "imported", DisplayName: "customer"}},
		},
		&fsm.RotateToken{Target: accessorOf(4), Key: token.Hash{5}, OverlapEnd: until},
		&fsm.ConfigureAdoption{Config: fsm.AdoptionConfig{
			Address: "https://old.example", CACert: "pem", SealedToken: "sealed", Until: until, CheckInterval: time.Minute,
		}},
		&fsm.AdoptToken{Token: orphan},
		&fsm.UpdateAdopted{Checked: sampleTime},
		&fsm.RevokePrefix{Prefix: "auth/old"},
	)
	return b.machine
}

// sampleIdentities makes a machine with entities, groups, second factors and failed logins.
func sampleIdentities(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 6)
	amy, gone, group := identity.ID{1}, identity.ID{2}, identity.ID{3}
	totp := mfa.Parameters{Algorithm: "SHA1", Digits: 6, Period: 30 * time.Second, Skew: 1}
	b.applyEach(
		&fsm.PutEntity{Change: identity.EntityChange{
			ID: amy, Create: true, Name: new("amy"), Policies: &[]string{"rich"}, Metadata: &map[string]string{"team": "a"},
		}},
		&fsm.PutEntityAlias{Change: identity.AliasChange{
			ID: identity.ID{4}, Create: true, Mount: "auth_staff", Name: "amy", Entity: amy,
		}},
		&fsm.PutEntity{Change: identity.EntityChange{ID: gone, Create: true, Name: new("gone")}},
		&fsm.DeleteEntities{IDs: []identity.ID{gone}},
		&fsm.PutGroup{Change: identity.GroupChange{ID: identity.ID{5}, Create: true, Name: new("gone")}},
		&fsm.DeleteGroup{ID: identity.ID{5}},
		&fsm.PutGroup{Change: identity.GroupChange{
			ID: group, Create: true, Name: new("ops"), Policies: &[]string{"rich"}, Members: &[]identity.ID{amy},
		}},
		&fsm.PutMFAMethod{Method: mfa.Method{
			ID: "m", Name: "app", Issuer: "Grove", Parameters: totp, KeySize: 20, QRSize: 200, MaxAttempts: 5,
		}},
		&fsm.PutMFAEnforcement{Enforcement: mfa.Enforcement{
			ID: "e", Name: "ops", Methods: []string{"m"}, Groups: []string{group.String()},
		}},
		&fsm.AddMFASecret{Secret: mfa.Secret{
			Method: "m", Entity: amy.String(), ID: "s", SealedKey: []byte("sealed"), Parameters: totp,
		}},
		&fsm.VerifyMFA{
			Request: fsm.MFARequest{Nonce: [16]byte{1}, Deadline: sampleTime.Add(time.Minute)}, Entity: amy.String(),
			Attempts: []fsm.MFAAttempt{{Method: "m", SecretID: "s", Step: 7}}, Constraints: [][]string{{"m"}},
		},
		&fsm.RecordLoginFailure{Mount: "auth/staff/", UUID: "uuid-staff", Alias: "eve"},
	)
	return b.machine
}

// sampleSecrets makes a machine with a configured KV mount and a secret with metadata.
func sampleSecrets(t testing.TB) *fsm.Machine {
	b := sampleAt(t, 6)
	mt, binding := fsm.SecretPath{Mount: "kv/", UUID: "uuid-kv"}, bytes.Repeat([]byte{7}, kv.BindingBytes)
	secret := mt
	secret.Name = "app/db"
	b.applyEach(
		&fsm.ConfigureSecrets{Caller: b.caller(), Path: mt, Settings: kv.SettingsChange{MaxVersions: new(uint32(3))}},
		&fsm.WriteSecret{
			Caller: b.caller(), Path: secret, Sealed: []byte("sealed"), First: 1, Bindings: binding,
			Accessor: "root-accessor", Actor: "root",
		},
		&fsm.PutSecretMetadata{
			Caller: b.caller(), Path: secret, Exists: true, Settings: kv.SettingsChange{CASRequired: new(true)},
			Custom: &fsm.CustomMetadata{Sealed: []byte("custom"), Binding: binding},
		},
	)
	return b.machine
}

// sampleOperations makes a machine with quotas, a setting, a memory budget, backups and unseal keys.
func sampleOperations(t testing.TB) *builder {
	b := sampleAt(t, 6)
	run := fsm.SnapshotRun{Start: sampleTime, End: sampleTime, Index: 3, File: "a.snap", Node: "n1"}
	b.applyEach(
		&fsm.PutRateQuota{Quota: quota.Rate{
			Name: "staff", Scope: quota.Selector{Mount: "auth/staff/"}, Rate: "10", Interval: time.Second,
			Block: time.Minute, GroupBy: quota.ByAddress, ID: 1,
		}},
		&fsm.ConfigureQuotas{Config: quota.Config{Audit: true, Headers: true, Exempt: []string{"sys/health"}}},
		&fsm.PutLeaseQuota{Name: "all", Scope: &quota.Selector{}, Max: new(1000), MaxPerEntity: new(10)},
		&fsm.PutSetting{Entry: setting.Entry{Key: "gateway/a", Value: []byte("{}")}},
		&fsm.DeriveMemoryBudget{Bytes: 1 << 30, Node: "n1"},
		&fsm.PutMemoryBudget{Bytes: 1 << 29},
		&fsm.PutSchedule{Schedule: fsm.Schedule{
			Name: "hourly", Interval: time.Hour, Retain: 3, PathPrefix: "backups", FilePrefix: "grove",
			S3: &fsm.S3Target{Bucket: "b", Region: "r", AccessKeyID: "id", Secret: []byte("sealed"), PathStyle: true},
		}},
		&fsm.RecordSnapshot{Name: "hourly", Run: run},
		&fsm.RecordSnapshot{Run: run},
		&fsm.PutUnsealKeys{Keys: sampleUnsealKeys},
	)
	return b
}

// sampleBackupFolders makes a machine with a schedule that misses its folder, a deleted one, and a disabled archive.
func sampleBackupFolders(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.ScheduleFoldersVersion)
	schedule := func(name string) *fsm.PutSchedule {
		return &fsm.PutSchedule{Schedule: fsm.Schedule{Name: name, Interval: time.Hour, Retain: 3, PathPrefix: "/b", FilePrefix: "g"}}
	}
	b.applyEach(
		schedule("kept"), schedule("deleted"), &fsm.DeleteSchedule{Name: "deleted"},
		&fsm.RecordFolders{Name: "kept", Revision: 1, Folders: []fsm.ScheduleFolder{{Node: "n1", Shared: true, Newest: 3, MissingSince: 4}}},
		&fsm.PutArchive{Config: fsm.ArchiveConfig{Location: fsm.ArchiveLocation{PathPrefix: "/a"}, Retention: time.Hour, BaseInterval: time.Hour}},
		&fsm.PutArchive{Config: fsm.ArchiveConfig{Revision: 1}},
	)
	return b.machine
}

var sampleUnsealKeys = fsm.UnsealKeys{
	Threshold: 2, Fingerprints: []fsm.ShareFingerprint{{1}, {2}, {3}}, Applicant: fsm.JoinHash{4}, MemberKey: []byte("sealed"),
}

// sampleForeignKeys makes a machine that has restored the snapshot of another cluster with unseal keys.
func sampleForeignKeys(t testing.TB) *fsm.Machine {
	other, keys := sampleAt(t, 7), sampleUnsealKeys
	keys.Escrow = keyring.Escrow{PublicKey: []byte("public"), ID: keyring.SealID{7}, Data: []byte("sealed")}
	other.applyEach(
		&fsm.AddKey{Key: keyring.Key{Term: 1, Seal: keyring.SealID{7}, Sealed: []byte{1}}},
		&fsm.PutUnsealKeys{Keys: keys},
	)
	present := &builder{t: t, machine: fsm.New(), index: other.index}
	present.applyEach(
		&fsm.Initialize{
			ClusterID: "new", Policies: []policy.Policy{{Name: policy.Default}},
			Root: token.Record{Hash: sampleRoot, Accessor: "a", Type: token.Service, Policies: []string{policy.Root}, Path: "p"},
		},
		&fsm.SetClusterVersion{Version: 7},
	)
	other.machine.MergeClusterState(present.machine)
	return other.machine
}

// sampleUnfinishedWork makes a machine in the middle of two revocations and a recount. Commands leave
// these rows only among thousands of tokens, so the sample adds them to a snapshot.
func sampleUnfinishedWork(t testing.TB) *fsm.Machine {
	type row struct {
		kind fsm.RowKind
		body []byte
	}
	encode := func(kind fsm.RowKind, v any) row {
		body, err := cbor.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return row{kind, body}
	}
	rows := []row{
		encode(fsm.RowPathPrefixRevocation, forest.PrefixRevocation{Prefix: "auth/ci/", Seq: 5, After: "auth/ci/a", Request: "r1"}),
		encode(fsm.RowRevokedToken, forest.RevokedTokenRow{Token: token.Hash{2, 4}, Request: "r2"}),
		encode(fsm.RowLeaseQuotaRecount, map[int]any{1: 2, 2: []leasecount.Key{{Scope: quota.Selector{Mount: "kv/"}}}}),
	}
	err := sampleOperations(t).machine.Freeze().Encoded(func(kind fsm.RowKind, body []byte) error {
		rows = append(rows, row{kind, slices.Clone(body)})
		return nil
	})
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.kind, b.kind) })
	r := fsm.NewRestorer()
	for _, row := range rows {
		err = cmp.Or(err, r.Add(row.kind, row.body))
	}
	m, restoreErr := r.Finish()
	if err = cmp.Or(err, restoreErr); err != nil {
		t.Fatal(err)
	}
	return m
}

// sampleCustomers makes a machine with a plan, a role for it, a customer with a closed month, and a
// key whose budget has a history.
func sampleCustomers(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.CustomerVersion)
	b.applyEach(
		&fsm.PutPlan{Name: "free", Requests: new(uint64(5)), MaxKeys: new(uint64(2)), Rate: new(uint64(10))},
		&fsm.PutRole{Role: role.Role{Name: "keys", KeyPlan: "free", KeyKnownCustomersOnly: true}},
		&fsm.PutCustomer{ID: 7, Name: "Büro Köln", Plan: "free"},
	)
	create := child(12, token.Hash{2, 8}, b.machine.Epoch()).(*fsm.CreateToken)
	create.Token.Role, create.Token.Meta, create.Customer = "keys", map[string]string{"customer": "Büro Köln"}, 7
	create.Budgets = []budget.Limits{{Requests: 4, Refill: budget.Daily, WarnPercent: 50, KeptPeriods: 3}}
	b.applyEach(create, &fsm.SpendBudget{Caller: b.as(12), Cost: 4})
	b.at = budget.MonthOf(sampleTime.Time()).End()
	b.applyEach(&fsm.PutCustomer{ID: 7, Name: "Büro Köln", Plan: "free"})
	return b.machine
}

// sampleUndo makes a machine that has seen two revocations during an undo.
func sampleUndo(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.UndoVersion)
	b.applyEach(&fsm.BeginUndo{}, &fsm.RevokeToken{Target: fsm.Target{Accessor: "gone"}},
		&fsm.RevokeByFilter{Filter: `meta.team == "gone"`, Dialect: b.machine.FilterDialect()}, &fsm.FinishUndo{Request: "request"})
	return b.machine
}

// sampleJournal makes a machine with one destructive request.
func sampleJournal(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.UndoVersion)
	c, err := fsm.NewForRequest("request", &fsm.RevokeToken{Target: fsm.Target{Token: b.caller().Token}})
	if err != nil {
		t.Fatal(err)
	}
	c.Note = &fsm.RequestNote{Subject: fsm.EndsTokens, Action: "revoke", Caller: "a", CallerName: "amy", Holder: 7, Sudo: true}
	b.applyEach(c)
	return b.machine
}

// sampleArchive makes the machine of a standby that follows an archive in S3.
func sampleArchive(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.ArchiveVersion)
	b.applyEach(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location:  fsm.ArchiveLocation{PathPrefix: "grove", S3: &fsm.S3Target{Bucket: "b", Secret: []byte("sealed")}},
		Retention: 24 * time.Hour, BaseInterval: time.Hour, HasStandby: true, StopAfter: time.Minute,
		Role: fsm.RoleStandby, Successor: "other", SealKeys: []byte("sealed"),
	}, Setup: fsm.ArchiveSetup{
		Tenure: fsm.ArchiveTenure{Since: b.at, ClaimKey: []byte("sealed")}, HeldKeys: []keyring.SealID{{1}, {2}},
	}})
	return b.machine
}

// sampleCertificates makes a machine with an issuer and with tied, leased and revoked certificates.
func sampleCertificates(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.CertificateVersion)
	b.applyEach(&fsm.EnableMount{Mount: mount.Mount{Path: "pki/", Type: "pki", UUID: "uuid-pki", Accessor: "pki_1"}})
	describe := func(serial byte) fsm.CertificateDescription {
		return fsm.CertificateDescription{
			Serial: []byte{serial}, Issuer: "ca", Role: "web", CommonName: "a.example.com", Names: []string{"b.example.com"},
			NotAfter: sampleTime.Add(24 * time.Hour), Bytes: []byte("der"),
		}
	}
	step := fsm.Transact{Caller: b.caller(), Mount: "pki/", UUID: "uuid-pki"}
	b.applyEach(
		&fsm.ChangeCertificates{
			Step: step, Path: "pki/issue/web", Owner: identity.ID{1}, Issuers: []fsm.CertificateDescription{describe(1)},
			Added:   []fsm.NewCertificate{{Certificate: describe(2), Lease: "pki/issue/web/2"}},
			Revoked: []fsm.CertificateRevocation{{Certificate: describe(3), At: sampleTime}},
		},
		&fsm.PutNotice{Notice: fsm.Notice{
			Name: "issuers", Before: time.Hour, Certificates: fsm.NoticeCertificates{Subject: fsm.NoticeOfIssuers, Mount: "pki/"},
		}},
	)
	return b.machine
}

// sampleIncidents makes a machine with the origin of an orphan, and an incident whose ending has begun.
func sampleIncidents(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.OriginVersion)
	b.applyEach(&fsm.CreateToken{Caller: b.caller(), Token: token.Record{
		Hash: token.Hash{0xee}, Accessor: "orphan", Type: token.Service, Path: "auth/token/create-orphan", TTL: time.Hour,
	}}, &fsm.PutIncident{
		Name: "leak", SourceName: "orphan", Reason: "stolen", End: true,
		Source: token.Source{Tokens: []token.StepID{token.StepIDOf("orphan")}, Since: 1, Spared: []token.StepID{7}},
	})
	return b.machine
}

// sampleCalendar makes a machine whose clocks were set back twice.
func sampleCalendar(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.CalendarVersion)
	b.applyEach(
		&fsm.BeginEra{Era: token.Era{From: sampleTime.Add(-time.Minute), Offset: time.Hour}},
		&fsm.BeginEra{Era: token.Era{From: sampleTime, Offset: 10 * time.Hour}},
	)
	return b.machine
}

// sampleNameHistory makes a machine with a moved login method, and a deleted entity that had an account there.
func sampleNameHistory(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.WholeIncidentVersion)
	mt := mount.Mount{Path: "auth/old/", Type: "userpass", Accessor: "auth_userpass_79", UUID: "moved"}
	b.applyEach(
		&fsm.EnableMount{Caller: b.caller(), Mount: mt},
		&fsm.PutEntityAlias{Caller: b.caller(), Change: identity.AliasChange{
			ID: identity.ID{0xa1}, Create: true, Mount: mt.Accessor, Name: "amy", Entity: identity.ID{0xe1}, CreateEntity: true,
		}},
		&fsm.MoveMount{Caller: b.caller(), From: mt.Path, To: "auth/new/"},
		&fsm.DeleteEntities{Caller: b.caller(), IDs: []identity.ID{{0xe1}}},
	)
	return b.machine
}
