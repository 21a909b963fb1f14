package fsm

// ExpireTokens revokes at most Limit tokens whose deadline has passed, in the order of deadline and
// hash.
type ExpireTokens struct {
	Limit uint32 `cbor:"1,keyasint"`
}

func (*ExpireTokens) Kind() Kind { return KindExpireTokens }

func (c *ExpireTokens) apply(m *Machine, _ *applyContext) Result {
	limit := int(c.Limit)
	if m.meta.supports(boundedStepVersion) {
		limit = min(limit, reclaimStep)
	}
	return Result{Count: m.tokens.expire(limit)}
}

// expire is Forest.Expire at the machine's time, with events.
func (ts *Tokens) expire(limit int) (n uint64) {
	for range limit {
		ref := ts.forest.NextDue(ts.meta.at)
		if ref == 0 {
			break
		}
		ts.endTree(ref, EventTokenExpired, "")
		n++
	}
	return n
}
