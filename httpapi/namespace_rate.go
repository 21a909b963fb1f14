package httpapi

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// bytesPerRequest is the size of a body or a response that costs a node about as much as a small request.
	bytesPerRequest = 4 << 10
	// maxCountedBytes lets a team go on after one very large request.
	maxCountedBytes = 8 << 20
	// refusalPause delays a refusal by the rate of a namespace. Clients that retry at once would otherwise keep
	// the processors busy with refusals.
	refusalPause = 250 * time.Millisecond
)

// countForTeam counts a request once: for the namespace of its token, or else for the one that it logs in to or
// reads without a token. A token of a parent can therefore work in a child that has used up its rate.
func (p *pipeline) countForTeam(party request.Party, refused bool) error {
	rq := p.rq
	home, traffic := rq.Namespace.ID, limit.StrangerTraffic
	if party == request.Caller {
		home, traffic = rq.Caller.Namespace(), limit.TokenTraffic
	}
	switch {
	case home == namespace.Root, refused && party != request.Caller:
		return nil // a wrong token costs as little as in the root namespace, and must not keep users from logging in
	case rq.Pacer().TeamPass().Admitted() || limit.IsUncounted(rq.Input.HTTP.Context()):
		return nil
	case !refused && party == request.Caller && quotaapi.NeverLimited(rq, p.audit.route):
		traffic = limit.RevocationTraffic
	}
	return rq.Pacer().AdmitToTeam(home, traffic)
}

// deliverToTeam is deliver, and counts the size of a team's request and response against its rates.
func (p *pipeline) deliverToTeam(w http.ResponseWriter, rs *wire.Response, err error) int {
	rq := p.rq
	if rq.Pacer().IsOverTeamRate() && rq.Input.Part == nil {
		select {
		case <-time.After(refusalPause):
		case <-rq.Input.HTTP.Context().Done():
		}
	}
	pass := rq.Pacer().TeamPass()
	if !pass.Admitted() {
		return p.deliver(w, rs, err)
	}
	pass.Charge(min(limit.BytesRead(rq.Input.HTTP.Body), maxCountedBytes)/bytesPerRequest, rq.Node.Now())
	counted := &countingWriter{ResponseWriter: w}
	status := p.deliver(counted, rs, err)
	pass.Charge(min(counted.bytes, maxCountedBytes)/bytesPerRequest, rq.Node.Now())
	return status
}

// countingWriter counts the bytes of a response.
type countingWriter struct {
	http.ResponseWriter
	bytes int64
}

// Write implements http.ResponseWriter.
func (w *countingWriter) Write(b []byte) (int, error) {
	w.bytes += int64(len(b))
	return w.ResponseWriter.Write(b)
}

// Unwrap serves http.ResponseController.
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
