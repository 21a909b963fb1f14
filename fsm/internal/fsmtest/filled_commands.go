package fsmtest

import (
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// Fill sets every field reachable from v to a value that is not its zero, from a
// counter, so that a field which the codec forgets makes the round trip fail.
func Fill(v reflect.Value, n *int) {
	if leaveOut != nil && leaveOut(v.Type()) {
		return
	}
	*n++
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.Tag.Get("cbor") != "-" && !slices.Contains(laterFields[v.Type()], f.Name) {
				Fill(v.Field(i), n)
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
			Fill(v.Index(i), n)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range 2 {
			Fill(v.Index(i), n)
		}
	case reflect.Map:
		k, e := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		Fill(k, n)
		Fill(e, n)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(k, e)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		Fill(v.Elem(), n)
	default:
		panic("fill: " + v.Kind().String())
	}
}

// laterFields lists the fields that the golden bytes of cluster version 0 lack. TestFastCodec,
// TestInheritanceBytes, TestDialectBytes and TestLaterFieldBytes cover them.
var laterFields = map[reflect.Type][]string{
	reflect.TypeFor[holder.RevokeOwn](): {"Unadopted", "UsedUp", "Selection"},
	reflect.TypeFor[holder.LockOwn]():   {"Filter", "Below"},
	reflect.TypeFor[token.Record]():     {"Settled", "Inherited", "Limits", "Budget", "Hint", "TrackUsage", "FullName", "Constraints"},
	reflect.TypeFor[core.BatchToken]():  {"Settled", "Inherited", "Limits", "Elevated", "Budget", "Constraints"},

	reflect.TypeFor[token.Login]():        {"Creators", "Proof", "Issuers", "Account", "Bound", "Origin", "NamedOnly"},
	reflect.TypeFor[policy.Policy]():      {"Templates"},
	reflect.TypeFor[mfa.Method]():         {"Namespace"},
	reflect.TypeFor[site.ArchiveConfig](): {"Drills", "TimeAhead"},
	reflect.TypeFor[site.Schedule]():      {"S3", "FolderList", "FolderRevision"},
	reflect.TypeFor[site.UnsealKeys]():    {"Escrow", "Next", "NextEscrow", "Interim", "Tag", "Authenticator", "AdoptedAt"},
	reflect.TypeFor[members.Member]():     {"Sealed", "Zone", "CleanedUp", "WantedVoters"},
	reflect.TypeFor[site.PutUnsealKeys](): {"Replaces"},
	reflect.TypeFor[site.RotateSealKey](): {"Escrow", "NextEscrow"},
	reflect.TypeFor[mount.Tuning]():       {"ManagedKeys", "ListedType", "Plugin"},

	reflect.TypeFor[leases.ChangeCertificates](): {"Origin"},
	reflect.TypeFor[certificate.Row]():           {"Origin"},

	reflect.TypeFor[core.Renewal]():      {"Data"},
	reflect.TypeFor[leases.RenewLease](): {"Last"},
	reflect.TypeFor[mount.Lockout]():     {"ByDefault"},

	reflect.TypeFor[core.Lock]():             {"Dialect", "Descendants"},
	reflect.TypeFor[notice.Notice]():         {"Dialect", "Certificates"},
	reflect.TypeFor[search.RevokeByFilter](): {"Dialect"},

	reflect.TypeFor[core.DisableMount]():     {"Retention"},
	reflect.TypeFor[core.DeleteNamespace]():  {"Retention"},
	reflect.TypeFor[core.Transact]():         {"Sets"},
	reflect.TypeFor[entity.DeleteEntities](): {"Name"},
	reflect.TypeFor[entity.DeleteGroup]():    {"Name"},
	reflect.TypeFor[entity.PutEntityAlias](): {"Repeats"},
	reflect.TypeFor[entity.PutGroup]():       {"IfVersion"},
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

	reflect.TypeFor[hosting.BeginPluginCall](): {"Life"},
	reflect.TypeFor[hosting.DismissIntents]():  {"Unlisted"},

	reflect.TypeFor[token.Source]():            {"CoversUse", "Logins", "Moves"},
	reflect.TypeFor[incident.EndCredentials](): {"Locks"},
	reflect.TypeFor[core.HolderLock]():         {"Origin"},
	reflect.TypeFor[undo.ReturningToken]():     {"LastFilter"},
	reflect.TypeFor[undo.FinishUndo]():         {"Incomplete"},

	reflect.TypeFor[core.ResizeBudget](): {"WarnPercent", "KeptPeriods"},

	reflect.TypeFor[core.CreateToken]():   {"Budgets", "Customer"},
	reflect.TypeFor[apikey.ImportedKey](): {"Customer", "FullName"},
	reflect.TypeFor[role.Role]():          {"Budget", "KeyPrefix", "KeyTTL", "KeyMaxTTL", "KeyDisableLeakReports", "TokenBindCertificate", "TrackUsage", "KeyActsForCreator", "KeyPlan", "KeyKnownCustomersOnly"},
}

// firstKindWith maps types that were added to records to the first command kind that carries them.
// Older kinds omit them, so that their golden bytes stay the same.
var firstKindWith = map[reflect.Type]core.Kind{
	reflect.TypeFor[mount.Tuning](): core.KindEnableMount,
	reflect.TypeFor[token.Login]():  core.KindTransact,
	// the golden bytes are for cluster version 0
	reflect.TypeFor[mount.Local](): math.MaxUint16,
}

func Filled(k core.Kind) core.Command {
	switch k {
	case core.KindOnce:
		return filledOnce()
	case core.KindByBatch:
		return filledByBatch()
	case wrapping.KindWrap:
		return filledWrap()
	case core.KindSetClusterVersion:
		return &core.SetClusterVersion{Version: 1}
	case undo.KindUndoStep:
		c, err := undo.NewUndoStep(undo.Basis{Run: "run"}, []string{"name"}, Filled(core.KindPutRole))
		if err != nil {
			panic(err)
		}
		return c
	case core.KindInNamespace:
		c, err := Registry.NewInNamespace(NamespaceID(1), Filled(core.KindDeleteRole))
		if err != nil {
			panic(err)
		}
		return c
	case core.KindForRequest:
		c, err := core.NewForRequest("request", Filled(core.KindRevokePrefix))
		if err != nil {
			panic(err)
		}
		return c
	}
	c := Registry.NewCommand(k)
	n := int(k)
	leaveOut = func(t reflect.Type) bool { return k < firstKindWith[t] }
	defer func() { leaveOut = nil }()
	Fill(reflect.ValueOf(c).Elem(), &n)
	return c
}

// leaveOut selects the types that fill skips. It may be nil.
var leaveOut func(reflect.Type) bool

// filledOnce returns a Once with a valid inner command, which fill cannot generate.
func filledOnce() core.Command {
	c, err := core.NewOnce(idempotency.Key{1, 2}, idempotency.Digest{3, 4}, []byte("memo"), Filled(core.KindCreateToken))
	if err != nil {
		panic(err)
	}
	return c
}

// filledByBatch returns a ByBatch with a valid inner command, which has no caller token.
func filledByBatch() core.Command {
	b := new(core.BatchToken)
	n := int(core.KindByBatch)
	Fill(reflect.ValueOf(b).Elem(), &n)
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

func Kinds() []core.Kind {
	var all []core.Kind
	for _, f := range Registry.Features {
		for _, c := range f.Commands {
			all = append(all, c.Kind())
		}
	}
	slices.Sort(all)
	return all
}
