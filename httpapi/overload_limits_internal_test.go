package httpapi

import (
	"testing"
)

func TestLimitsValidate(t *testing.T) {
	t.Parallel()
	for _, l := range []Limits{{Requests: -1}, {Waiting: -1}, {Wait: -1}, {BodyBytes: -1}, {BodyBytes: 1 << 20}} {
		if err := l.validate(); err == nil {
			t.Errorf("%+v: no error", l)
		}
	}
	var l Limits
	if err := l.validate(); err != nil || l != (Limits{defaultRequests, defaultWaiting, defaultWait, defaultBodyBytes, defaultMemory, 0, defaultStaleAge}) {
		t.Errorf("zero values: %+v, %v", l, err)
	}
}
