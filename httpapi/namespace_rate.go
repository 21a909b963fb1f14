package httpapi

import (
	"errors"
	"net/http"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	// bytesPerRequest is the size of a body or a response that costs a node about as much as a small request.
	bytesPerRequest = 4 << 10
	// maxCountedBytes lets a team go on after one very large request.
	maxCountedBytes = 8 << 20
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

// delayTeamRefusal slows down a client whose team has had its share, or that logs in to a team too often.
func (p *pipeline) delayTeamRefusal(err error) {
	rq := p.rq
	if !rq.Pacer().IsOverTeamRate() && (rq.InRoot() || !errors.Is(err, errTooManyLogins)) {
		return
	}
	rq.Outcome.Waited = true // the answer names the limit, and the pause makes no slow request
	if part := rq.Input.Part; part != nil {
		part.NoteTeamRefusal()
	} else {
		phase.Sleep(rq.ClientCtx(), phase.Queue, limit.RefusalPause)
	}
}

// deliverToTeam is deliver, and counts the size of a team's request and response against its rates.
func (p *pipeline) deliverToTeam(w http.ResponseWriter, rs *wire.Response, err error) int {
	rq := p.rq
	pass, meter := rq.Pacer().TeamPass(), rq.Pacer().TeamMeter()
	if !pass.Admitted() && meter == nil {
		return p.deliver(w, rs, err)
	}
	charge := func(bytes int64) {
		if bytes >= bytesPerRequest { // the cluster's clock is too costly for every request
			pass.Charge(min(bytes, maxCountedBytes)/bytesPerRequest, rq.Node.Now())
		}
	}
	charge(limit.BytesRead(rq.Input.HTTP.Body))
	counted := &countingWriter{ResponseWriter: w, meter: meter, endListTurn: p.endListTurn}
	status := p.deliver(counted, rs, err)
	charge(counted.bytes)
	return status
}

// countingWriter counts the bytes of a response, and keeps a slow client from costing its team time.
type countingWriter struct {
	http.ResponseWriter
	bytes       int64
	meter       *limit.Meter // may be nil
	endListTurn func()       // may be nil
}

// Write implements http.ResponseWriter.
func (w *countingWriter) Write(b []byte) (int, error) {
	w.meter.Pause()
	defer w.meter.Resume()
	if w.endListTurn != nil {
		w.endListTurn()
	}
	w.bytes += int64(len(b))
	return w.ResponseWriter.Write(b)
}

// FlushError serves http.ResponseController.
func (w *countingWriter) FlushError() error {
	w.meter.Pause()
	defer w.meter.Resume()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap serves http.ResponseController.
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
