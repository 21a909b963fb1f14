package remote

import "github.com/tokengrove/grove/internal/fairqueue"

// classQueues holds the calls that wait at a gate. The zero value is empty.
type classQueues struct {
	of   [Continued + 1]fairqueue.Queue[*place]
	last Class // of the latest call that was not Continued
}

// next returns the queue whose turn it is, or nil if no call waits.
func (qs *classQueues) next() *fairqueue.Queue[*place] {
	order := []Class{Continued, Renewal, Ordinary}
	if qs.last == Renewal {
		order = []Class{Continued, Ordinary, Renewal}
	}
	for _, class := range order {
		if qs.of[class].Len() == 0 {
			continue
		}
		if class != Continued {
			qs.last = class
		}
		return &qs.of[class]
	}
	return nil
}
