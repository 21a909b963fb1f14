package check

import "time"

// countIdleCases counts the faults and requests that met a quiesced cluster. Idle phases have no
// rule of their own: they excuse nothing.
func (x *index) countIdleCases() {
	for n, p := range x.h.IdlePhases {
		if !p.Quiesced {
			continue
		}
		x.judged.add(caseIdle, uint64(n))
		rightAfter := func(at time.Duration) bool { return p.To <= at && at < p.To+time.Second }
		for i, e := range x.h.Events {
			switch {
			case p.From <= e.From && e.From < p.To:
				x.judged.add(caseFaultInIdle, uint64(i))
			case rightAfter(e.From):
				x.judged.add(caseFaultAfterIdle, uint64(i))
			}
		}
		for i := range x.h.Operations {
			if o := &x.h.Operations[i]; rightAfter(o.Invoke) && !o.Failed() {
				x.judged.add(caseRequestAfterIdle, o.Number)
			}
		}
	}
}
