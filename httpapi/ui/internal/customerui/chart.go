package customerui

import (
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	monthFormat = "2006-01"
	chartMonths = 12
	// minBarHeight keeps a few requests visible beside a month with millions.
	minBarHeight = 1.5
)

// chart shows the requests of the last months. Its heights are percentages of Top.
type chart struct {
	Top    uint64
	LimitY float64 // from the top
	Bars   []bar
}

// bar is one month of a chart.
type bar struct {
	Month     time.Time
	Requests  uint64
	X         int
	Y, Height float64
}

// newChart takes months without gaps, oldest first. It returns nil if the chart would be empty.
func newChart(months []wire.CustomerMonth, limit uint64) *chart {
	months = months[max(0, len(months)-chartMonths):]
	ch := &chart{Bars: make([]bar, chartMonths)}
	for i, m := range months {
		ch.Bars[chartMonths-len(months)+i].Requests, ch.Top = m.Requests, max(ch.Top, m.Requests)
	}
	if ch.Top == 0 {
		return nil
	}
	ch.Top = max(ch.Top, limit)
	ch.LimitY = 100 - 100*float64(limit)/float64(ch.Top)
	last, _ := time.Parse(monthFormat, months[len(months)-1].Month)
	for i := range ch.Bars {
		b := &ch.Bars[i]
		if b.Month, b.X = last.AddDate(0, i+1-chartMonths, 0), 10*i+2; b.Requests > 0 {
			b.Height = max(100*float64(b.Requests)/float64(ch.Top), minBarHeight)
		}
		b.Y = 100 - b.Height
	}
	return ch
}
