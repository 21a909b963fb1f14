package fsm_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

var update = flag.Bool("update", false, "rewrite golden files")

// TestGoldenKinds checks that every command survives a round trip with the bytes that it has in
// the log of an older build.
func TestGoldenKinds(t *testing.T) {
	const file = "testdata/kinds.golden"
	var now bytes.Buffer
	for _, k := range fsmtest.Kinds() {
		want := fsmtest.Filled(k)
		kind, body, err := fsmtest.Registry.EncodeCommand(want)
		if err != nil || kind != k {
			t.Fatalf("catalogue kind %d makes %T of kind %d, %v", k, want, kind, err)
		}
		if got, err := fsmtest.Registry.DecodeCommand(k, body); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%T:\n got %+v, %v\nwant %+v", want, got, err, want)
		}
		fmt.Fprintf(&now, "%d %x\n", k, body)
	}
	if *update {
		if err := os.WriteFile(file, now.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if golden, err := os.ReadFile(file); err != nil || !bytes.Equal(golden, now.Bytes()) {
		t.Errorf("the commands differ from %s (%v); scripts/golden adds a new kind. Got\n%s", file, err, &now)
	}
}

// TestLaterFieldBytes fixes the encoding of the fields that cluster version 5 has added to commands
// of earlier releases.
func TestLaterFieldBytes(t *testing.T) {
	for _, c := range []struct {
		command core.Command
		want    string // part of the body
	}{
		{&core.PutPolicy{Policy: policy.Policy{Templates: &policy.Templates{AllowSlashes: true, Mounts: []string{"m"}}}}, "\x04\xa2\x01\xf5\x02\x81\x61m"},
		{&core.CreateToken{Token: token.Record{Limits: "0,0,1,0,0,"}}, "\x18\x1c\x6a0,0,1,0,0,"},
		{&core.PutRole{Role: role.Role{KeyActsForCreator: true}}, "\x18\x32\xf5"},
		{&core.PutRole{Role: role.Role{KeyPlan: "p", KeyKnownCustomersOnly: true}}, "\x18\x33\x61p\x18\x34\xf5"},
		{&core.CreateToken{Budgets: []budget.Limits{{WarnPercent: 8, KeptPeriods: 9}}}, "\x0a\x81\xa2\x04\x08\x05\x09"},
		{&core.ResizeBudget{WarnPercent: new(uint8(1)), KeptPeriods: new(uint8(2))}, "\x07\x01\x08\x02"},
		{&core.CreateToken{Token: token.Record{Login: token.Login{Origin: "o"}}}, "\x15\xa1\x18\x30\x61o"},
		{&core.CreateToken{Token: token.Record{Login: token.Login{NamedOnly: true}}}, "\x15\xa1\x18\x31\xf5"},
		{&core.Transact{Renew: &core.Renewal{Data: "d"}}, "\x08\x61d"},
		{&core.DisableMount{Retention: &core.Retention{Request: "r"}}, "\x03\xa1\x01\x61r"},
		{&core.DeleteNamespace{Retention: &core.Retention{Rules: []core.RetentionRule{{Type: "t", Prefix: "p", Protected: true, UnprotectedBy: "u"}}}},
			"\x04\xa2\x01\x60\x02\x81\xa4\x01\x61t\x02\x61p\x03\xf5\x04\x61u"},
		{&leases.RenewLease{Last: true}, "\x05\xf5"},
		{&core.TuneMount{Mount: mount.Mount{Tuning: mount.Tuning{Lockout: mount.Lockout{ByDefault: true}}}}, "\x06\xa1\x05\xf5"},
		{&leases.ChangeCertificates{Origin: "o"}, "\x18\x1e\x61o"},
		{&core.CreateToken{Token: token.Record{Constraints: token.Constraints{Audience: []string{"a"}}.Pack()}}, "\x18\x39\x6b0,0,1,1,a0,"},
		{&core.PutRole{Role: role.Role{TokenBindCertificate: true}}, "\x18\x39\xf5"},
		{&incident.PutIncident{Source: token.Source{CoversUse: true, Logins: []token.LoginSet{{Mount: "m", Owner: "o"}}}}, "\x09\xf5\x0a\x81\xa2\x01\x61m\x02\x61o"},
		{&incident.PutIncident{Source: token.Source{Moves: []token.Move{{Path: "p", At: 7}}}}, "\x0b\x81\xa2\x01\x61p\x02\x07"},
		{&incident.EndCredentials{Locks: [][]byte{{7}}}, "\x08\x81\x41\x07"},
		{&undo.ReturnTokens{Tokens: []undo.ReturningToken{{Locks: []core.HolderLock{{Origin: "o"}}}}}, "\x08\x61o"},
		{&hosting.BeginPluginCall{Life: 7}, "\x06\x07"},
		{&hosting.DismissIntents{Unlisted: []hosting.UnlistedIntents{{Mount: "m"}}}, "\x61m"},
		{&undo.FinishUndo{Incomplete: true}, "\x02\xf5"},
		{&core.CreateToken{Customer: 7}, "\x0b\x07"},
		{&apikey.ImportKeys{Keys: []apikey.ImportedKey{{Accessor: "a", Customer: 9}}}, "\x61a\x0b\x09"},
		{&core.TuneMount{Mount: mount.Mount{Tuning: mount.Tuning{ManagedKeys: []string{"k"}}}}, "\x0d\x81\x61k"},
		{&core.TuneMount{Mount: mount.Mount{Tuning: mount.Tuning{ListedType: "kv"}}}, "\x0e\x62kv"},
		{&core.TuneMount{Mount: mount.Mount{Tuning: mount.Tuning{Plugin: mount.Plugin{Name: "n", Version: "v"}}}}, "\x0f\xa2\x01\x61n\x02\x61v"},
		{&entity.PutEntityAlias{Change: identity.AliasChange{NewID: identity.ID{7}}}, "\x09\x50\x07"},
		{&entity.PutGroup{IfVersion: 7}, "\x03\x07"},
		{&entity.PutGroupAlias{Change: identity.GroupAliasChange{NewID: identity.ID{7}}}, "\x08\x50\x07"},
		{&adoption.ConfigureAdoption{Config: adoption.AdoptionConfig{Namespace: "n", ClientCert: "c", SealedKey: "k"}}, "\x06\x61n\x07\x61c\x08\x61k"},
		{&site.PutUnsealKeys{Replaces: members.JoinHash{7}}, "\x03\x58\x20\x07"},
		{&site.PutUnsealKeys{Keys: site.UnsealKeys{Next: site.UnsealKeySet{Threshold: 2, PublicKey: []byte{9}}}}, "\x06\xa2\x01\x02\x03\x41\x09"},
		{&notice.PutNotice{Notice: notice.Notice{Certificates: notice.NoticeCertificates{Subject: "s", Name: "n"}}}, "\x09\xa2\x01\x61s\x04\x61n"},
		{&site.PutUnsealKeys{Keys: site.UnsealKeys{NextEscrow: keyring.Escrow{PublicKey: []byte{9}}}}, "\x07\xa3\x01\x41\x09"},
		{&site.PutUnsealKeys{Keys: site.UnsealKeys{Interim: true}}, "\x08\xf5"},
		{&site.PutUnsealKeys{Keys: site.UnsealKeys{AdoptedAt: 1}}, "\x0b\x01"},
		{&site.PutUnsealKeys{Keys: site.UnsealKeys{Tag: []byte{7}, Authenticator: []byte{8}}}, "\x09\x41\x07\x0a\x41\x08"},
		{&site.PutUnsealKeys{Keys: site.UnsealKeys{Next: site.UnsealKeySet{Threshold: 2, Tag: []byte{7}, Authenticator: []byte{8}}}}, "\x04\x41\x07\x05\x41\x08"},
		{&site.RotateSealKey{NextEscrow: keyring.Escrow{PublicKey: []byte{9}}}, "\x06\xa3\x01\x41\x09"},
		{&members.AnnounceMember{Member: members.Member{Sealed: true}}, "\x06\xf5"},
		{&members.AnnounceMember{Member: members.Member{Zone: "z", CleanedUp: true, WantedVoters: 5}}, "\x07\x61z\x08\xf5\x09\x05"},
		{&holder.LockOwn{Filter: "f", Below: "a"}, "\x07\x61f\x08\x61a"},
		{&holder.RevokeOwn{Unadopted: "f"}, "\x04\x61f"},
		{&holder.RevokeOwn{UsedUp: []token.Accessor{"a"}}, "\x05\x81\x61a"},
		{&adoption.UpdateAdopted{Survivors: adoption.Survivors{Suspects: 7, Holders: []string{"e"}}}, "\x0b\xa2\x01\x07\x02\x81\x61e"},
		{&core.CreateToken{Token: token.Record{FullName: "ö"}}, "\x18\x32\x62ö"},
		{&apikey.ImportKeys{Keys: []apikey.ImportedKey{{FullName: "ö"}}}, "\x07\x62ö"},
		{&adoption.ConfigureAdoption{ReleaseHold: true}, "\x03\xf5"},
		{&adoption.ConfigureAdoption{Detach: true}, "\x04\xf5"},
		{&core.Transact{Sets: []string{"f"}}, "\x09\x81\x61f"},
		{&entity.DeleteEntities{Name: "n"}, "\x03\x61n"},
		{&entity.DeleteGroup{Name: "n"}, "\x03\x61n"},
		{&entity.PutEntityAlias{Repeats: true}, "\x03\xf5"},
		{&entity.PutGroupAlias{Repeats: true}, "\x03\xf5"},
		{&adoption.AdoptToken{Lead: 7}, "\x03\x07"},
		{&adoption.UpdateAdopted{Owed: []adoption.OwedRevocation{{Key: "k", Sealed: "s", Suspects: 8}}}, "\x04\x81\xa3\x01\x61k\x02\x61s\x05\x08"},
		{&adoption.UpdateAdopted{Settled: []token.Accessor{"k"}}, "\x05\x81\x61k"},
		{&adoption.UpdateAdopted{Unsent: "k", Recheck: adoption.Recheck{Revocations: 7, Failures: 8, Suspects: 9}}, "\x09\x61k\x0a\xa3\x01\x07\x02\x08\x03\x09"},
		{&adoption.AdoptToken{IssueTime: 7, HasParent: true}, "\x04\x07\x05\xf5"},
		{&adoption.UpdateAdopted{Swept: 9, Own: []token.Hash{{7}}}, "\x06\x09\x07\x81"},
		{&adoption.UpdateAdopted{OwnBarred: true}, "\x08\xf5"},
		{&site.PutSchedule{Schedule: site.Schedule{S3: &site.S3Target{Bucket: "b"}}}, "\x01\x61b"},
		{&site.PutSchedule{Schedule: site.Schedule{FolderList: &[]site.ScheduleFolder{{Node: "n"}}, FolderRevision: 7}}, "\x0b\x81\xa2\x01\x61n\x03\x00\x0c\x07"},
	} {
		kind, body, err := fsmtest.Registry.EncodeCommand(c.command)
		if err != nil || !bytes.Contains(body, []byte(c.want)) {
			t.Errorf("%T: got %x, %v, want a part %x", c.command, body, err, c.want)
		}
		if got, err := fsmtest.Registry.DecodeCommand(kind, body); err != nil || !reflect.DeepEqual(got, c.command) {
			t.Errorf("got %+v, %v, want %+v", got, err, c.command)
		}
	}
}

func TestDialectBytes(t *testing.T) {
	for want, c := range map[string]core.Command{
		"a201a002a5016002600400060107f5": &core.PutLock{Lock: core.Lock{Dialect: filter.Current, Descendants: true}},
		"a201a002a3016003000801":         &notice.PutNotice{Notice: notice.Notice{Dialect: filter.Current}},
		"a401a0026003f60401":             &search.RevokeByFilter{Dialect: filter.Current},
	} {
		if _, body, err := fsmtest.Registry.EncodeCommand(c); err != nil || fmt.Sprintf("%x", body) != want {
			t.Errorf("%T: got %x, error %v, want %s", c, body, err, want)
		}
	}
}
