package fsm

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

var update = flag.Bool("update", false, "rewrite golden files")

// fill sets every field reachable from v to a value that is not its zero, from a
// counter, so that a field which the codec forgets makes the round trip fail.
func fill(v reflect.Value, n *int) {
	if leaveOut != nil && leaveOut(v.Type()) {
		return
	}
	*n++
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if !slices.Contains(laterFields[v.Type()], v.Type().Field(i).Name) {
				fill(v.Field(i), n)
			}
		}
	case reflect.String:
		v.SetString(fmt.Sprintf("s%d", *n))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(*n))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(*n % 200))
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), n)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range 2 {
			fill(v.Index(i), n)
		}
	case reflect.Map:
		k, e := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(k, n)
		fill(e, n)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(k, e)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	default:
		panic("fill: " + v.Kind().String())
	}
}

// laterFields lists the fields that the golden bytes of cluster version 0 lack. TestFastCodec,
// TestInheritanceBytes, TestDialectBytes and TestLaterFieldBytes cover them.
var laterFields = map[reflect.Type][]string{
	reflect.TypeFor[holder.RevokeOwn](): {"Unadopted", "UsedUp", "Selection"},
	reflect.TypeFor[token.Record]():     {"Settled", "Inherited", "Limits", "Budget", "Hint", "TrackUsage", "FullName"},
	reflect.TypeFor[core.BatchToken]():  {"Settled", "Inherited", "Limits", "Elevated", "Budget"},

	reflect.TypeFor[token.Login]():        {"Creators", "Proof", "Issuers", "Account", "Bound"},
	reflect.TypeFor[policy.Policy]():      {"Templates"},
	reflect.TypeFor[site.ArchiveConfig](): {"Drills"},
	reflect.TypeFor[site.Schedule]():      {"S3"},
	reflect.TypeFor[site.UnsealKeys]():    {"Escrow", "Next", "NextEscrow", "Interim", "Tag", "Authenticator", "AdoptedAt"},
	reflect.TypeFor[members.Member]():     {"Sealed"},
	reflect.TypeFor[site.PutUnsealKeys](): {"Replaces"},
	reflect.TypeFor[site.RotateSealKey](): {"Escrow", "NextEscrow"},
	reflect.TypeFor[mount.Tuning]():       {"ManagedKeys", "ListedType"},

	reflect.TypeFor[core.Lock]():             {"Dialect", "Descendants"},
	reflect.TypeFor[notice.Notice]():         {"Dialect", "Certificates"},
	reflect.TypeFor[search.RevokeByFilter](): {"Dialect"},

	reflect.TypeFor[core.Transact]():         {"Sets"},
	reflect.TypeFor[entity.DeleteEntities](): {"Name"},
	reflect.TypeFor[entity.DeleteGroup]():    {"Name"},
	reflect.TypeFor[entity.PutEntityAlias](): {"Repeats"},
	reflect.TypeFor[entity.PutGroupAlias]():  {"Repeats"},

	reflect.TypeFor[kvstore.DeleteSecrets](): {"Extra"},
	reflect.TypeFor[kvstore.CopySecrets]():   {"Writer", "Extra"},

	reflect.TypeFor[identity.AliasChange]():      {"NewID"},
	reflect.TypeFor[identity.GroupAliasChange](): {"NewID"},

	reflect.TypeFor[identity.Claim]():          {"GroupSource", "LoginCustom"},
	reflect.TypeFor[adoption.AdoptionConfig](): {"Namespace", "ClientCert", "SealedKey"},

	reflect.TypeFor[adoption.ConfigureAdoption](): {"ReleaseHold", "Detach"},
	reflect.TypeFor[adoption.AdoptToken]():        {"Lead", "IssueTime", "HasParent"},
	reflect.TypeFor[adoption.UpdateAdopted]():     {"Owed", "Settled", "Swept", "Own", "OwnBarred", "Unsent", "Recheck", "Survivors"},

	reflect.TypeFor[core.ResizeBudget](): {"WarnPercent", "KeptPeriods"},

	reflect.TypeFor[core.CreateToken]():   {"Budgets", "Customer"},
	reflect.TypeFor[apikey.ImportedKey](): {"Customer", "FullName"},
	reflect.TypeFor[role.Role]():          {"Budget", "KeyPrefix", "KeyTTL", "KeyMaxTTL", "KeyDisableLeakReports", "TrackUsage", "KeyActsForCreator", "KeyPlan", "KeyKnownCustomersOnly"},
}

// firstKindWith maps types that were added to records to the first command kind that carries them.
// Older kinds omit them, so that their golden bytes stay the same.
var firstKindWith = map[reflect.Type]core.Kind{
	reflect.TypeFor[mount.Tuning](): core.KindEnableMount,
	reflect.TypeFor[token.Login]():  core.KindTransact,
	// the golden bytes are for cluster version 0
	reflect.TypeFor[mount.Local](): math.MaxUint16,
}

func filled(k core.Kind) core.Command {
	switch k {
	case core.KindOnce:
		return filledOnce()
	case core.KindByBatch:
		return filledByBatch()
	case wrapping.KindWrap:
		return filledWrap()
	case core.KindSetClusterVersion:
		return &core.SetClusterVersion{Version: 1}
	case core.KindForRequest:
		c, err := core.NewForRequest("request", filled(core.KindRevokePrefix))
		if err != nil {
			panic(err)
		}
		return c
	}
	c := commandTypes[k]()
	n := int(k)
	leaveOut = func(t reflect.Type) bool { return k < firstKindWith[t] }
	defer func() { leaveOut = nil }()
	fill(reflect.ValueOf(c).Elem(), &n)
	return c
}

// leaveOut selects the types that fill skips. It may be nil.
var leaveOut func(reflect.Type) bool

// filledOnce returns a Once with a valid inner command, which fill cannot generate.
func filledOnce() core.Command {
	c, err := core.NewOnce(idempotency.Key{1, 2}, idempotency.Digest{3, 4}, []byte("memo"), filled(core.KindCreateToken))
	if err != nil {
		panic(err)
	}
	return c
}

// filledByBatch returns a ByBatch with a valid inner command, which has no caller token.
func filledByBatch() core.Command {
	b := new(core.BatchToken)
	n := int(core.KindByBatch)
	fill(reflect.ValueOf(b).Elem(), &n)
	c, err := core.NewByBatch(b, &core.PutPolicy{Caller: core.Caller{Epoch: 3}})
	if err != nil {
		panic(err)
	}
	return c
}

// filledWrap returns a Wrap around a Once.
func filledWrap() core.Command {
	c := &wrapping.Wrap{Hash: token.Hash{1}, Accessor: "a", Path: "auth/token/create", TTL: 2, Content: []byte("sealed")}
	if err := c.Around(filledOnce()); err != nil {
		panic(err)
	}
	return c
}

func kinds() []core.Kind {
	return slices.Sorted(maps.Keys(commandTypes))
}

// TestHostileCommands checks that unusual input either survives a round trip or is refused before
// it is proposed. An entry that cannot be decoded would stop all nodes.
func TestHostileCommands(t *testing.T) {
	want := &core.RevokePrefix{Prefix: "a\xff\xfe\x00"}
	k, body, err := registry.EncodeCommand(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := registry.DecodeCommand(k, body); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("bytes that are no UTF-8: %+v, %v", got, err)
	}
	huge := &core.CreateToken{Token: token.Record{Policies: make([]string, 1<<20+1)}}
	var e *core.Error
	if _, _, err := registry.EncodeCommand(huge); !errors.As(err, &e) || e.Code != core.Invalid {
		t.Errorf("a list that no decoder takes: %v, want Invalid", err)
	}
}

func TestResultRoundTrip(t *testing.T) {
	want := make([]core.Result, 2)
	n := 0
	fill(reflect.ValueOf(&want[0]).Elem(), &n)
	b, err := core.AppendResults(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	got, err := core.DecodeResults(b)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

// TestGoldenKinds checks that every command survives a round trip with the bytes that it has in
// the log of an older build.
func TestGoldenKinds(t *testing.T) {
	const file = "testdata/kinds.golden"
	var now bytes.Buffer
	for _, k := range kinds() {
		want := filled(k)
		kind, body, err := registry.EncodeCommand(want)
		if err != nil || kind != k {
			t.Fatalf("catalogue kind %d makes %T of kind %d, %v", k, want, kind, err)
		}
		if got, err := registry.DecodeCommand(k, body); err != nil || !reflect.DeepEqual(got, want) {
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
		{&core.CreateToken{Customer: 7}, "\x0b\x07"},
		{&apikey.ImportKeys{Keys: []apikey.ImportedKey{{Accessor: "a", Customer: 9}}}, "\x61a\x0b\x09"},
		{&core.TuneMount{Mount: mount.Mount{Tuning: mount.Tuning{ManagedKeys: []string{"k"}}}}, "\x0d\x81\x61k"},
		{&core.TuneMount{Mount: mount.Mount{Tuning: mount.Tuning{ListedType: "kv"}}}, "\x0e\x62kv"},
		{&entity.PutEntityAlias{Change: identity.AliasChange{NewID: identity.ID{7}}}, "\x09\x50\x07"},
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
		{&holder.RevokeOwn{Unadopted: "f"}, "\x04\x61f"},
		{&holder.RevokeOwn{UsedUp: []token.Accessor{"a"}}, "\x05\x81\x61a"},
		{&adoption.UpdateAdopted{Survivors: adoption.Survivors{7, []string{"e"}}}, "\x0b\xa2\x01\x07\x02\x81\x61e"},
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
		{&adoption.UpdateAdopted{Owed: []adoption.OwedRevocation{{"k", "s", 8}}}, "\x04\x81\xa3\x01\x61k\x02\x61s\x05\x08"},
		{&adoption.UpdateAdopted{Settled: []token.Accessor{"k"}}, "\x05\x81\x61k"},
		{&adoption.UpdateAdopted{Unsent: "k", Recheck: adoption.Recheck{7, 8, 9}}, "\x09\x61k\x0a\xa3\x01\x07\x02\x08\x03\x09"},
		{&adoption.AdoptToken{IssueTime: 7, HasParent: true}, "\x04\x07\x05\xf5"},
		{&adoption.UpdateAdopted{Swept: 9, Own: []token.Hash{{7}}}, "\x06\x09\x07\x81"},
		{&adoption.UpdateAdopted{OwnBarred: true}, "\x08\xf5"},
		{&site.PutSchedule{Schedule: site.Schedule{S3: &site.S3Target{Bucket: "b"}}}, "\x01\x61b"},
	} {
		kind, body, err := registry.EncodeCommand(c.command)
		if err != nil || !bytes.Contains(body, []byte(c.want)) {
			t.Errorf("%T: got %x, %v, want a part %x", c.command, body, err, c.want)
		}
		if got, err := registry.DecodeCommand(kind, body); err != nil || !reflect.DeepEqual(got, c.command) {
			t.Errorf("got %+v, %v, want %+v", got, err, c.command)
		}
	}
}

func sampleEntry() core.Entry {
	return core.Entry{At: 1234567890123456789, Groups: []core.Group{
		{Session: core.SessionID{1, 2}, Low: 300, Items: []core.Item{{Seq: 301, Kind: core.KindTick, Body: []byte{0xa0}}, {Seq: 302, Kind: core.KindTick, Body: []byte{0xa0}}}},
		{Items: []core.Item{{Kind: core.KindTick, Body: []byte{0xa0}}}},
	}}
}

func TestEntryRoundTrip(t *testing.T) {
	want := sampleEntry()
	b := core.AppendEntry(nil, want)
	got, err := core.DecodeEntry(b)
	for _, g := range got.Groups {
		for i := range g.Items {
			it := &g.Items[i]
			if body := b[it.at : it.at+len(it.Body)]; !bytes.Equal(body, it.Body) {
				t.Errorf("item %d is said to be at %d, where %x is, not %x", it.Seq, it.at, body, it.Body)
			}
			it.at = 0
		}
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestEntryUnknownVersion(t *testing.T) {
	b := core.AppendEntry(nil, sampleEntry())
	b[0] = core.EntryVersion + 1
	_, err := core.DecodeEntry(b)
	if err == nil || errors.Is(err, core.ErrCorrupt) || !strings.Contains(err.Error(), "unknown entry version 2") {
		t.Errorf("got %v, want an unknown-version error that is not ErrCorrupt", err)
	}
}

func TestEntryCorrupt(t *testing.T) {
	b := core.AppendEntry(nil, sampleEntry())
	for n := range b {
		if _, err := core.DecodeEntry(b[:n]); !errors.Is(err, core.ErrCorrupt) {
			t.Errorf("first %d bytes: got %v, want ErrCorrupt", n, err)
		}
	}
	if _, err := core.DecodeEntry(append(b, 0)); !errors.Is(err, core.ErrCorrupt) {
		t.Errorf("one byte more: got %v, want ErrCorrupt", err)
	}
}

func TestApplyStops(t *testing.T) {
	tick := core.Item{Kind: core.KindTick, Body: []byte{0xa0}}
	for name, it := range map[string]core.Item{
		"unknown kind":  {Kind: 9999, Body: []byte{0xa0}},
		"unknown field": {Kind: core.KindUseToken, Body: []byte{0xa1, 0x18, 0x63, 0x01}},
		"wrong type":    {Kind: core.KindRevokePrefix, Body: []byte{0xa1, 0x02, 0x01}},
		"not CBOR":      {Kind: core.KindTick, Body: []byte{0xff}},
		"once of once":  {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x18, 0x5a, 0x05, 0x41, 0xa0}},
		"once of none":  {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x19, 0x27, 0x0f, 0x05, 0x41, 0xa0}},
		"wrap of wrap":  {Kind: wrapping.KindWrap, Body: []byte{0xa2, 0x06, 0x18, 0x82, 0x07, 0x41, 0xa0}},
		"once of wrap":  {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x18, 0x82, 0x05, 0x41, 0xa0}},
		"wrap of none":  {Kind: wrapping.KindWrap, Body: []byte{0xa2, 0x06, 0x19, 0x27, 0x0f, 0x07, 0x41, 0xa0}},
		"no caller":     {Kind: core.KindOnce, Body: []byte{0xa2, 0x04, 0x03, 0x05, 0x41, 0xa0}},
	} {
		t.Run(name, func(t *testing.T) {
			m := registry.NewMachine()
			entry := core.AppendEntry(nil, core.Entry{At: 5, Groups: []core.Group{{Items: []core.Item{tick, it}}}})
			if _, err := m.Apply(1, entry); err == nil {
				t.Fatal("applied, want an error")
			}
			if m.Index() != 0 || m.Now(0) != 0 {
				t.Errorf("index %d time %d after a bad entry, want nothing changed", m.Index(), m.Now(0))
			}
		})
	}
	m := registry.NewMachine()
	if _, err := m.Apply(7, core.AppendEntry(nil, core.Entry{At: 5})); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Apply(7, core.AppendEntry(nil, core.Entry{At: 5})); err == nil {
		t.Error("the same index applied twice, want an error")
	}
}

func FuzzDecodeEntry(f *testing.F) {
	f.Add(core.AppendEntry(nil, sampleEntry()))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := core.DecodeEntry(b)
		if err != nil {
			return
		}
		again, err := core.DecodeEntry(core.AppendEntry(nil, e))
		if err != nil || !reflect.DeepEqual(again, e) {
			t.Errorf("encoded again: %+v, %v\nwant %+v", again, err, e)
		}
		for _, g := range e.Groups {
			for _, it := range g.Items {
				registry.DecodeCommand(it.Kind, it.Body) // must not panic
			}
		}
	})
}

func FuzzDecodeResults(f *testing.F) {
	b, _ := core.AppendResults(nil, []core.Result{{Code: core.Invalid, Message: "no", Token: &token.Record{Accessor: "a"}}})
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if rs, err := core.DecodeResults(b); err == nil {
			if _, err := core.AppendResults(nil, rs); err != nil {
				t.Errorf("decoded but not encoded: %v", err)
			}
		}
	})
}
