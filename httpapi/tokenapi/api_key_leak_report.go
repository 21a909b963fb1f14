package tokenapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// reportLeak revokes the key in the field "token". The request needs no token of its own. The
// response depends only on the text of the key, so it does not tell whether the key existed. An
// unknown key costs a log entry only in a cluster with an archive, like a failed login.
func reportLeak(rq *request.Context) (*wire.Response, error) {
	id := token.ID(rq.Fields.Text("token"))
	switch prefix, intact := id.KeyPrefix(); {
	case prefix == "":
		return nil, apierror.BadRequest("field token: want an API key, "+
			"which is a prefix such as acme_live_ and %d letters and digits; "+
			"other tokens revoke themselves at auth/token/revoke-self", token.KeyBodyLength)
	case !intact:
		return nil, errMistypedField
	}
	if err := rq.Barrier(); err != nil {
		return nil, err
	}
	rq.Scope().View(rq.ReadClock)
	found, accepted := rq.KeyResolver().FindRevoked(id), false
	rq.Scope().View(func(v fsm.ScopeView) { accepted = v.AcceptsLeakReport(found.Token, rq.State.Now) })
	if !accepted {
		rq.Gatekeeper().ReportBoundLeak(found.Token)
		if rq.Node.KeyCounts.LeaksIgnored.Add(1); !rq.Node.Archives() {
			return nil, nil
		}
	}
	_, err := rq.Propose(&fsm.RevokeKey{Key: found.Key, Leaked: true, Lineage: found.Lineage})
	rq.Outcome.Index = 0 // the header with the index would reveal the write
	if err == nil && accepted {
		rq.Node.KeyCounts.LeaksAccepted.Add(1)
	}
	return nil, err
}

var errMistypedField = apierror.BadRequest("field token: %s", request.MistypedKey)
