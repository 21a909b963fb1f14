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

// maxCounted is the number of stored tokens, leases and certificates above which a request does not scan
// them only to count its survivors.
const maxCounted = 100_000

// maxDeadToScan bounds the work of counting the live tokens, which holds the read lock.
const maxDeadToScan = 1000

// survivors are the credentials that descend from the targets of a request, and that it leaves alive.
type survivors struct {
	targets  fsm.RevocationTargets // if the state still has them
	source   token.Source          // names targets that have ended, too
	suspends bool                  // the leases and tied certificates of the targets stay
	flag     string                // of `grove incident show`; "" if no single source has all targets
}

// survivorsOf derives the source from the targets. It is empty if they name no tokens.
func survivorsOf(rq *request.Context, targets fsm.RevocationTargets) survivors {
	s := survivors{targets: targets}
	switch only := targets.Filter.Required(); {
	case targets.Accessor != "":
		s.source.Tokens = []token.StepID{token.StepIDOf(targets.Accessor)}
		s.flag = sourceFlag("accessor", string(targets.Accessor))
	case len(targets.Prefixes) > 0 && strings.HasPrefix(targets.Prefixes[0], "auth/"):
		s.source.Method = targets.Prefixes[len(targets.Prefixes)-1] // unlike Path, it names only tokens
		s.flag = sourceFlag("path", s.source.Method)
	case len(targets.Filter.Conditions()) != 1 || len(only) != 1 || only[0].Operator != filter.Equal:
	case only[0].Field == filter.Path && strings.HasSuffix(only[0].Value, "/login"):
		s.source.Method = only[0].Value
		s.flag = sourceFlag("path", only[0].Value)
	case only[0].Field == filter.Owner && only[0].Value != "":
		id := only[0].Value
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

// sourceFlag returns "" for a value that is not safe in a header or in a pasted command.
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

// notice counts the survivors in a state. It is "" if there are none.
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

// advise follows a successful write that needs no scan itself. It reports whether it has added a notice.
func (s survivors) advise(rq *request.Context) bool {
	if s.isEmpty() || !rq.InRoot() || !rq.Node.SupportsVersion(fsm.OriginVersion) {
		return false
	}
	var few bool
	rq.Scope().View(func(v fsm.ScopeView) {
		tokens, counted := v.Tokens().CountWithin(rq.State.Now, maxDeadToScan)
		few = counted && int(tokens)+v.Leases().Len()+v.Certificates().Len() <= maxCounted
	})
	text := "Any orphans, secret IDs and certificates that these tokens have made keep working: see " + s.command() + "."
	if few && rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) == nil {
		if state, err := rq.Scope().Freeze(); err == nil {
			text = s.notice(rq, state)
		}
	}
	return tell(rq.Advise, text)
}

func tell(channel func(format string, args ...any), notice string) bool {
	if notice != "" {
		channel("%s", notice)
	}
	return notice != ""
}

// AdviseOfPrefixSurvivors says what the revocation of a prefix has left alive.
func AdviseOfPrefixSurvivors(rq *request.Context, prefix string) {
	survivorsOf(rq, fsm.RevocationTargets{Prefixes: []string{prefix}}).advise(rq)
}

// WantsSurvivors reports whether the revocation of one token must say what it leaves alive. That is a routine
// request, which pays for a scan only if its client asks.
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
