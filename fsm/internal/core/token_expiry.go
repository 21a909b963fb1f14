package core

// ExpireTokens revokes at most Limit tokens whose deadline has passed, in the order of deadline and
// hash.
type ExpireTokens struct {
	Limit uint32 `cbor:"1,keyasint"`
}

func (*ExpireTokens) Kind() Kind                 { return KindExpireTokens }
func (*ExpireTokens) GoingBack(*Machine) Outcome { return Undone }

func (c *ExpireTokens) Apply(m *Machine, _ *ApplyContext) Result {
	limit := int(c.Limit)
	if m.Meta.Supports(boundedStepVersion) {
		limit = min(limit, ReclaimStep)
	}
	return Result{Count: m.Tokens.expire(limit)}
}

// expire is Forest.Expire at the machine's time, with events.
func (ts *Tokens) expire(limit int) (n uint64) {
	for range limit {
		ref := ts.Forest.NextDue(ts.Meta.At)
		if ref == 0 {
			break
		}
		ts.EndTree(ref, EventTokenExpired, "")
		n++
	}
	return n
}
