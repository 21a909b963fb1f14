//go:build !linux

package tuning

// RaiseTimerSlack does nothing: only Linux has a timer slack.
func RaiseTimerSlack() error { return nil }
