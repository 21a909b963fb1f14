package operator

import (
	"os"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
	// clockDelay exceeds the time for which a server caches the offset of its clock.
	clockDelay = time.Second
)

// clockSteps are the sizes of the steps. They lie between the lifetimes of tokens, certificates and authorities.
var clockSteps = []time.Duration{
	5 * time.Minute, 50 * time.Minute, 10 * time.Hour, 10 * time.Hour, 3 * day, 45 * day, 12 * year, 50 * year,
}

// drawOffset returns a step ahead or back.
func (r *run) drawOffset() time.Duration {
	size := clockSteps[r.rng.IntN(len(clockSteps))]
	if r.oneIn(2) {
		return -size
	}
	return size
}

// stayOff cuts the power for longer than a token lives. No member may accept that token afterwards.
func (r *run) stayOff() {
	token := r.createShortToken()
	running := r.cutPower()
	r.observe(time.Until(token.latestEnd))
	r.start(r.pickSome(running, len(running))...)
	r.awaitEnd(token)
}

// stepOneClock steps the clock of one member. In half of the cases, another one is down.
func (r *run) stepOneClock() {
	m := r.pick(r.running())
	if r.oneIn(2) && r.stopSpare(m) {
		r.settle()
	}
	r.stepClocks(map[*machine]time.Duration{m: r.drawOffset()})
}

// stepMostClocks steps the clocks of a majority of the voters, or all clocks. In a quarter of the cases, the
// offsets differ.
func (r *run) stepMostClocks() {
	members := r.running()
	if r.oneIn(2) {
		members = r.pickSome(filter(r.votingMembers(), answers), r.quorum())
	}
	offset, differ := r.drawOffset(), r.oneIn(4)
	offsets := map[*machine]time.Duration{}
	for _, m := range members {
		if offsets[m] = offset; differ {
			offset = r.drawOffset()
		}
	}
	r.stepClocks(offsets)
}

// stepClocks makes clocks wrong, and corrects them. Tokens may age by as much as a majority is ahead. Neither a
// minority, nor a step back, nor its correction may end any.
func (r *run) stepClocks(offsets map[*machine]time.Duration) {
	r.ledger.beginLeap(r.majorityOffset(offsets))
	r.changeClocks(offsets)
	r.correctClocks()
}

// correctClocks checks the cluster with its wrong clocks, corrects them, and checks that this has healed it.
func (r *run) correctClocks() {
	r.checkWithWrongClocks()
	r.changeClocks(nil)
	r.settle()
	r.awaitRealTime()
	r.awaitEnd(r.createShortToken())
	r.ledger.endLeap()
	r.findEndedTokens()
}

// changeClocks sets the clocks of all members, while they run or during a power cut. Those without an offset get
// the right time.
func (r *run) changeClocks(offsets map[*machine]time.Duration) {
	var restarting []*machine
	if r.oneIn(2) {
		restarting = r.cutPower()
	}
	for _, m := range r.members {
		if m.clock != offsets[m] {
			r.setClock(m, offsets[m])
		}
	}
	r.start(r.pickSome(restarting, len(restarting))...)
	r.observe(clockDelay)
}

func (r *run) setClock(m *machine, offset time.Duration) {
	r.logf("set the clock of %s to the real time, shifted by %s", m, offset)
	next := m.clockFile() + ".new"
	r.must(os.WriteFile(next, []byte(offset.String()), 0o600))
	r.must(r.host.handOver(next))
	r.must(os.Rename(next, m.clockFile()))
	m.clock = offset
}
