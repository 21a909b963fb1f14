package check

import (
	"fmt"

	"github.com/tokengrove/grove/test/chaos/history"
)

// repeatedSerials reports the certificates whose serial number an earlier answer had. No restore takes
// a certificate back from its holder, so the rule covers the whole history.
func (x *index) repeatedSerials() (found []Violation) {
	first := map[string]*history.Operation{}
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		serial := o.Answer.Serial
		if serial == "" {
			continue
		}
		if x.judged.add(caseSerial, o.Number); o.Kind == history.ManageItem {
			x.judged.add(caseSerialOfIssuer, o.Number)
		}
		if x.lastRestoreBefore(o.Invoke) != nil {
			x.judged.add(caseSerialAfterRestore, o.Number)
		}
		if earlier := first[serial]; earlier != nil {
			text := fmt.Sprintf("node %d and node %d have issued the serial number %s", earlier.Node, o.Node, serial)
			found = append(found, Violation{"serial", 0, text, proof(earlier, o)})
		} else {
			first[serial] = o
		}
	}
	return found
}
