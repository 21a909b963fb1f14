package request

import (
	"net/netip"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// Usage counts a request for the tokens that track their usage.
type Usage struct{ rq *Context }

// Usage returns the Usage of the request.
func (rq *Context) Usage() Usage { return Usage{rq} }

// UsageCounter is implemented by a Store that replicates the usage of tokens.
type UsageCounter interface {
	// CountUsage counts requests in memory.
	CountUsage(r usage.Report)
	// LostUsage returns the number of requests that may not have been replicated.
	LostUsage() uint64
}

// Count adds this request to the usage of a token that tracks it.
func (u Usage) Count(rec *token.Record, allowed bool, from usage.Origin) {
	counter := u.rq.Node.store.usage
	if counter == nil || !rec.TrackUsage {
		return
	}
	counts := usage.Counts{Refused: 1}
	if allowed {
		counts = usage.Counts{Allowed: 1}
	}
	counter.CountUsage(usage.Report{Token: rec.Hash, Counts: counts, Last: u.rq.Clock().NowDate(), Origin: from})
}

// DirectOrigin is the origin of a request that the token's holder has sent.
func (u Usage) DirectOrigin() usage.Origin { return usage.Origin{Client: u.remoteAddress()} }

// ReportedOrigin is the origin of a request that a gateway or a service makes for a client, whose
// address may be unknown. It names the sender too, because a holder can claim any client address.
func (u Usage) ReportedOrigin(client netip.Addr) usage.Origin {
	return usage.Origin{Client: client.As16(), Via: u.remoteAddress()}
}

// remoteAddress returns the address of the sender, which is zero for a Unix socket.
func (u Usage) remoteAddress() usage.Address {
	remote, _ := netip.ParseAddrPort(u.rq.Input.HTTP.RemoteAddr)
	return remote.Addr().As16()
}
