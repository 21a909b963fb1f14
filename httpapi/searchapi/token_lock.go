package searchapi

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var lockFeature = request.Feature{Name: "a lock", Since: fsm.FilterVersion}

var lockFields = engine.Fields{
	"filter": engine.Text, "reason": engine.Text, "ttl": engine.Text, "until": engine.Text, "dry_run": engine.Boolean,
	"expect": engine.Integer, "summary": engine.Boolean, "descendants": engine.Boolean,
}

// lockRoutes returns the routes of locks. A locked caller may find and delete locks if its policies
// allow that, so a lock cannot prevent its own removal.
func lockRoutes() []request.Route {
	list := request.Operation{Run: listLocks, IgnoresLocks: true}
	return []request.Route{
		{Path: "sys/grove/locks" + request.OptionalSlash, Entrance: request.BySudo, Ops: request.Ops{acl.List: list}},
		{Path: "sys/grove/locks/{name:[^/]+}", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   {Run: readLock, IgnoresLocks: true},
			acl.Update: request.Write(lockFields, writeLock),
			acl.Delete: request.Operation{Run: deleteLock, Write: true, IgnoresLocks: true}.Needs(lockFeature),
		}},
	}
}

// lockData describes a lock in a response.
type lockData struct {
	Name        string     `json:"name"`
	Filter      string     `json:"filter"`
	Descendants bool       `json:"descendants"`
	Reason      string     `json:"reason"`
	Created     time.Time  `json:"created"`
	ExpireTime  *time.Time `json:"expire_time"`
	Tokens      *int       `json:"tokens,omitempty"`
	// UnlockedDescendants counts the descendants of the matches that the lock does not suspend.
	UnlockedDescendants uint64 `json:"unlocked_descendants,omitempty"`
	IncludesCaller      bool   `json:"includes_caller,omitempty"`
	DryRun              *bool  `json:"dry_run,omitempty"`

	ByPath   map[string]uint64 `json:"by_path,omitempty"`
	ByPolicy map[string]uint64 `json:"by_policy,omitempty"`
}

func newLockData(calendar token.Calendar, l *fsm.Lock) *lockData {
	return &lockData{
		Name: l.Name, Filter: l.Filter, Descendants: l.Descendants, Reason: l.Reason, Created: calendar.Time(l.Created),
		ExpireTime: wire.TimeOrNull(calendar, l.Until),
	}
}

// describeLock validates the lock and counts the service tokens that it suspends.
func describeLock(rq *request.Context, l *fsm.Lock) (*lockData, error) {
	f, err := l.Compile()
	if err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	search, err := rq.Selection().Search()
	if err != nil {
		return nil, err
	}
	d := newLockData(rq.Clock().Calendar(), l)
	report, unlocked, err := search.PreviewLock(f, l.Descendants, rq.Caller.Hash)
	if d.IncludesCaller = report.IncludesCaller || rq.Selection().MatchesCaller(f); d.IncludesCaller {
		rq.Warn("The lock covers your own token. A locked token can only list, read and delete locks.")
	}
	if err != nil {
		rq.Warn("The matching tokens are not counted: %v", err)
	} else {
		d.Tokens, d.UnlockedDescendants = new(int(report.Tokens)), unlocked
	}
	if rq.Fields.Boolean("summary") {
		d.ByPath, d.ByPolicy = report.ByPath, report.ByPolicy
	}
	if expect := rq.Fields.Integer("expect"); rq.Fields.Has("expect") &&
		(d.Tokens == nil || int64(*d.Tokens) != expect) {
		return nil, fsm.Errorf(fsm.Conflict,
			"the filter does not match the expected %d tokens: nothing was locked", expect)
	}
	revocation.WarnOfRootTokens(rq, report.RootTokens)
	revocation.WarnOfIdentityPolicies(rq, f)
	revocation.AdviseOfTiedCertificates(rq)
	if rq.Op == acl.Update {
		revocation.WarnOfLockSurvivors(rq, f)
	}
	if unlocked > 0 {
		advice := "Set descendants=true to lock them, too."
		if f.ReadsOwners() { // such a lock cannot have descendants
			advice = "A lock of only owners and groups, without a negation, covers them."
		}
		rq.Warn("Descendants of the matching tokens keep working and can create tokens (%d, without batch tokens). %s",
			unlocked, advice)
	}
	return d, nil
}

func currentLocks(rq *request.Context) (locks []fsm.Lock) {
	rq.Scope().View(func(v fsm.ScopeView) { locks = v.Tokens().Locks(rq.State.Now) })
	return locks
}

// warnOfUnknownOwners warns of a lock whose entity or group was renamed or deleted.
func warnOfUnknownOwners(rq *request.Context, l *fsm.Lock) {
	var unknown []*filter.Condition
	rq.Scope().View(func(v fsm.ScopeView) { unknown = v.UnknownOwners(v.Tokens().LockFilter(l.Name)) })
	for _, c := range unknown {
		rq.Warn("The lock %q names the %s %.64q, which does not exist.", l.Name, c.Name, c.Value)
	}
}

func listLocks(rq *request.Context) (*wire.Response, error) {
	locks := currentLocks(rq)
	if len(locks) == 0 {
		return nil, apierror.ErrNotFound
	}
	info := map[string]*lockData{}
	for _, l := range locks {
		info[l.Name] = newLockData(rq.Clock().Calendar(), &l)
		warnOfOriginalDialect(rq, "lock", l.Name, l.Dialect)
		warnOfUnknownOwners(rq, &l)
	}
	return wire.System(map[string]any{"keys": fsm.LockNames(locks), "key_info": info}), nil
}

func readLock(rq *request.Context) (*wire.Response, error) {
	locks := currentLocks(rq)
	i := slices.Index(fsm.LockNames(locks), rq.Fields.Text("name"))
	if i < 0 {
		return nil, apierror.ErrNotFound
	}
	warnOfOriginalDialect(rq, "lock", locks[i].Name, locks[i].Dialect)
	warnOfUnknownOwners(rq, &locks[i])
	d, err := describeLock(rq, &locks[i])
	if err != nil {
		return nil, err
	}
	return wire.System(d), nil
}

func writeLock(rq *request.Context) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // the count is a linearizable read
	}
	l, err := decodeLock(rq)
	if err != nil {
		return nil, err
	}
	d, err := describeLock(rq, &l)
	if err != nil {
		return nil, err
	}
	dryRun := rq.Fields.Boolean("dry_run")
	d.DryRun = &dryRun
	rs := wire.System(d)
	var command fsm.Command = &fsm.PutLock{Caller: rq.CommandCaller(), Lock: l}
	switch {
	case dryRun && rq.Idempotency == nil:
		return rs, nil
	case dryRun:
		command = &fsm.UseToken{Caller: rq.CommandCaller()} // only stores the response for a retry
	case lockFeature.Missing(rq.Node):
		return nil, lockFeature.Refusal()
	}
	return rq.CommitAndRespond(command, rs)
}

// decodeLock refuses unknown fields, because a misspelled ttl or dry_run would lock for ever.
func decodeLock(rq *request.Context) (l fsm.Lock, err error) {
	if unknown := rq.IgnoredFields; len(unknown) > 0 {
		return l, apierror.BadRequest("unknown field %.64q: a lock has filter, descendants, reason, ttl, until, "+
			"expect, summary and dry_run", unknown[0])
	}
	f, err := rq.Selection().Filter()
	if err != nil {
		return l, err
	}
	if err := checkEmptyMetadata(f); err != nil {
		return l, err
	}
	l = fsm.Lock{
		Name: rq.Fields.Text("name"), Filter: f.String(), Dialect: f.Dialect(),
		Reason: rq.Fields.Text("reason"), Created: rq.State.Now,
	}
	// A filter on owners or ancestors covers the descendants by itself, and follows later changes of groups.
	l.Descendants = wantsDescendants(rq, &l) && !f.MatchesDescendants()
	l.Until, err = lockEnd(rq.Clock().Calendar(), rq.Fields.Text("ttl"), rq.Fields.Text("until"), rq.State.Now)
	return l, err
}

// wantsDescendants returns the field "descendants", which is true by default. A write that repeats the
// filter of a stored lock, such as one that prolongs it, keeps the choice of that lock instead.
func wantsDescendants(rq *request.Context, l *fsm.Lock) bool {
	if rq.Fields.Has("descendants") {
		return rq.Fields.Boolean("descendants")
	}
	for _, stored := range currentLocks(rq) {
		if stored.Name == l.Name && stored.Filter == l.Filter {
			return stored.Descendants
		}
	}
	return true
}

// lockEnd returns the time at which a lock expires, 0 for never.
func lockEnd(calendar token.Calendar, ttl, until string, now token.Instant) (token.Instant, error) {
	switch {
	case ttl != "" && until != "":
		return 0, apierror.BadRequest("ttl and until are mutually exclusive")
	case ttl != "":
		d, err := filter.ParseDuration(ttl)
		if err != nil {
			return 0, apierror.BadRequest("ttl %.64q: %v", ttl, err)
		}
		if d > 0 {
			return now.Add(d), nil
		}
	case until != "":
		t, err := time.Parse(time.RFC3339, until)
		if err != nil {
			t, err = time.Parse(time.DateOnly, until)
		}
		if err != nil || !t.After(calendar.Time(now)) || t.After(calendar.Time(now).AddDate(100, 0, 0)) {
			return 0, apierror.BadRequest("until %.64q: want a time within the next 100 years, "+
				"as YYYY-MM-DD (UTC) or in RFC 3339", until)
		}
		return calendar.Instant(t), nil
	}
	return 0, nil
}

func deleteLock(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteLock{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")})
}
