package history

import "time"

// Usage has the seconds of processor time since the previous sample. No checker reads it.
type Usage struct {
	At          time.Duration
	Total, Idle float64 // of all processors of the machine
	Nodes       float64 // of the servers, without their plugins
	Load        float64 // of the process of the run
}
