package server

import (
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/history"
)

// sampleActivity feeds the charts until the node stops. It wakes up together with the node's other
// periodic tasks.
func (in *instance) sampleActivity(api httpapi.Handler) {
	for {
		select {
		case <-task.Tick(history.Interval):
			api.SampleActivity()
		case <-in.done:
			return
		}
	}
}
