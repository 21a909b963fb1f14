package phase

// Meter is the argument of SetMeter.
type Meter interface {
	Pause()
	Resume()
	CountThread() (end func())
}

// SetMeter has no effect. It stays because released packages expose the Timeline.
//
// Deprecated: Use EndAtNextWait.
func (*Timeline) SetMeter(Meter) {}
