package limit

import "time"

// presenceTime is how long a party counts as present after its last request. Most requests are over long before a
// costly job is, so a node must keep room for the next one.
const presenceTime = time.Second

// presence tells whether a party has company. The latest two parties are enough for that.
type presence[Party comparable] struct {
	latest                     Party
	latestUntil, previousUntil time.Duration
}

func (p *presence[Party]) note(party Party, now time.Duration) {
	if party != p.latest {
		p.latest, p.previousUntil = party, p.latestUntil
	}
	p.latestUntil = now + presenceTime
}

// othersUntil returns the time from which only party is present.
func (p *presence[Party]) othersUntil(party Party) time.Duration {
	if party == p.latest {
		return p.previousUntil
	}
	return p.latestUntil
}
