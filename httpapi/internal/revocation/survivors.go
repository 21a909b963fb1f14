package revocation

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxCounted bounds the scan that counts survivors. If the state holds more tokens, leases and
// certificates than this, advise gives a general hint instead of counts.
const maxCounted = 100_000

// maxDeadToScan bounds the work of counting the live tokens, which holds the read lock.
const maxDeadToScan = 1000

// survivors describes the credentials that descend from the targets of a request, and that the
// request leaves alive, such as orphans and secret IDs.
type survivors struct {
	// targets selects the targets that are still in the state.
	targets fsm.RevocationTargets
	// source selects credentials by their origin, so it also works for targets that have ended.
	source token.Source
	// suspends means that the request only suspends its targets. Their leases and tied certificates
	// then survive too.
	suspends bool
	// flag is the argument of `grove incident show` that selects all targets, or "" if there is none.
	flag string
}

// survivorsOf describes the survivors of targets. The result is empty if targets names no tokens.
func survivorsOf(rq *request.Context, targets fsm.RevocationTargets) survivors {
	s := survivors{targets: targets}
	required := targets.Filter.Required()
	switch {
	case targets.Accessor != "":
		s.source.Tokens = []token.StepID{token.StepIDOf(targets.Accessor)}
		s.flag = sourceFlag("accessor", string(targets.Accessor))
	case len(targets.Prefixes) > 0 && strings.HasPrefix(targets.Prefixes[0], "auth/"):
		// Source.Method selects only tokens, unlike Source.Path.
		s.source.Method = targets.Prefixes[len(targets.Prefixes)-1]
		s.flag = sourceFlag("path", s.source.Method)
	case len(targets.Filter.Conditions()) != 1 || len(required) != 1 || required[0].Operator != filter.Equal:
		// Only a filter that consists of one equality has a matching source and flag.
	case required[0].Field == filter.Path && strings.HasSuffix(required[0].Value, "/login"):
		s.source.Method = required[0].Value
		s.flag = sourceFlag("path", required[0].Value)
	case required[0].Field == filter.Owner && required[0].Value != "":
		id := required[0].Value
		rq.Scope().View(func(v fsm.ScopeView) {
			if e, found := v.Identities().EntityByName(id); found {
				id = e.ID.String()
			}
		})
		s.source = descendants.OfOwner(rq, id)
		s.flag = sourceFlag("owner", id)
	}
	return s
}

// sourceFlag formats a command-line flag, with a leading space. It returns "" for a value that is not
// safe in a header or in a pasted command.
func sourceFlag(name, value string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./@-"
	if len(value) > 128 || strings.Trim(value, safe) != "" {
		return ""
	}
	return " -" + name + "=" + value
}

func (s survivors) isEmpty() bool {
	return s.targets.Filter == nil && len(s.source.Tokens) == 0 && s.source.Method == ""
}

func (s survivors) command() string { return "`grove incident show" + s.flag + "`" }

// notice returns a message with the counts of the survivors in state, or "" if there are none.
func (s survivors) notice(rq *request.Context, state fsm.FrozenScope) string {
	if state.ClusterVersion() < fsm.OriginVersion || s.isEmpty() || !rq.InRoot() {
		return ""
	}
	search := state.Search(rq.State.Now)
	ended, err := search.Targets(s.targets)
	if err != nil { // the request reports a filter that is too costly
		return ""
	}
	if s.targets.Filter != nil {
		for ref := range ended.All {
			s.source.Tokens = append(s.source.Tokens, token.StepIDOf(search.View.Accessor(ref)))
		}
		slices.Sort(s.source.Tokens)
	}
	found := state.Descendants(fsm.DescendantQuery{
		Source: s.source, Now: rq.State.Now, Layouts: rq.Node.Engines.Layouts, Except: ended, ExceptHeld: !s.suspends,
	})
	if found.Total() == 0 {
		return ""
	}
	return "These tokens have made orphans or other credentials that keep working: " + wire.CountsText(found.Counts) +
		". To end those too, start with " + s.command() + "."
}

// advise adds a notice about the survivors to the response of a successful write that has not scanned
// the state itself. It counts them if the state is small, and gives a general hint otherwise. It
// reports whether it has added a notice.
func (s survivors) advise(rq *request.Context) bool {
	if s.isEmpty() || !rq.InRoot() || !rq.Node.SupportsVersion(fsm.OriginVersion) {
		return false
	}
	var smallState bool
	rq.Scope().View(func(v fsm.ScopeView) {
		tokens, counted := v.Tokens().CountWithin(rq.State.Now, maxDeadToScan)
		smallState = counted && int(tokens)+v.Leases().Len()+v.Certificates().Len() <= maxCounted
	})
	text := "Any orphans, secret IDs and certificates that these tokens have made keep working: see " + s.command() + "."
	if smallState && rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) == nil {
		if state, err := rq.Scope().Freeze(); err == nil {
			text = s.notice(rq, state)
		}
	}
	return tell(rq.Advise, text)
}

// tell passes notice to send, unless it is empty. It reports whether it has done so.
func tell(send func(format string, args ...any), notice string) bool {
	if notice != "" {
		send("%s", notice)
	}
	return notice != ""
}

// AdviseOfPrefixSurvivors says what the revocation of a prefix has left alive.
func AdviseOfPrefixSurvivors(rq *request.Context, prefix string) {
	survivorsOf(rq, fsm.RevocationTargets{Prefixes: []string{prefix}}).advise(rq)
}

// WantsSurvivors reports whether the revocation of one token must say what it leaves alive. Such
// revocations are frequent, so the scan runs only if the client asks for it.
func WantsSurvivors(rq *request.Context) bool {
	return rq.Input.HTTP.Header.Get(wire.DescribeHeader) == "survivors"
}

// AdviseOfTokenSurvivors says what the revocation of a token has left alive.
func AdviseOfTokenSurvivors(rq *request.Context, a token.Accessor) {
	survivorsOf(rq, fsm.RevocationTargets{Accessor: a}).advise(rq)
}

// AdviseOfMethodSurvivors says what the disabling or the move of a login method has left alive.
func AdviseOfMethodSurvivors(rq *request.Context, method token.Source) {
	s := survivors{source: method, flag: sourceFlag("method", method.Method)}
	if s.advise(rq) {
		return
	}
	if rq.InRoot() && method.Mount != "" && rq.Node.SupportsVersion(fsm.OriginVersion) {
		rq.Advise("Any orphan batch tokens and JWTs that its tokens have made keep working: see %s.", s.command())
	}
}

// AdviseOfOwnerSurvivors says what the disabling or the deletion of an entity has left alive.
func AdviseOfOwnerSurvivors(rq *request.Context, id identity.ID) {
	if f, err := filter.Parse(fsm.OwnerFilter(id)); err == nil {
		s := survivorsOf(rq, fsm.RevocationTargets{Filter: f})
		s.suspends = true
		s.advise(rq)
	}
}

// WarnOfLockSurvivors says what a lock leaves alive outside of the trees of its matches.
func WarnOfLockSurvivors(rq *request.Context, f *filter.Filter) {
	if state, err := rq.Scope().Freeze(); err == nil {
		s := survivorsOf(rq, fsm.RevocationTargets{Filter: f})
		s.suspends = true
		tell(rq.Warn, s.notice(rq, state))
	}
}
