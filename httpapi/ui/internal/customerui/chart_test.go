package customerui

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/httpapi/wire"
)

func TestChartEndsWithTheRunningMonth(t *testing.T) {
	long := append(make([]wire.CustomerMonth, 23), wire.CustomerMonth{Requests: 400}, wire.CustomerMonth{Month: "2027-01", Requests: 1})
	long[0].Requests = 9000 // too old
	for _, c := range []struct {
		months []wire.CustomerMonth
		limit  uint64
		want   string // top, line of the limit, first month, heights of the last two months
	}{
		{long, 100, "400 75 2026-02 100 1.5"},
		{long, 800, "800 0 2026-02 50 1.5"},
		{[]wire.CustomerMonth{{Month: "2027-12", Requests: 5}}, 0, "5 100 2027-01 0 100"},
	} {
		ch := newChart(c.months, c.limit)
		got := fmt.Sprintf("%d %v %s %v %v", ch.Top, ch.LimitY, ch.Bars[0].Month.Format(monthFormat), ch.Bars[10].Height, ch.Bars[11].Height)
		if got != c.want {
			t.Errorf("limit %d: got %q, want %q", c.limit, got, c.want)
		}
	}
	if ch := newChart([]wire.CustomerMonth{{Month: "2027-01"}}, 10); ch != nil {
		t.Errorf("got the chart %v without requests, want none", ch)
	}
}
