package tokenui

import (
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The chart of a token's usage, in the units of its SVG.
const (
	usageBarStep     = 10
	usageChartHeight = 100
	// usageMinHeight keeps a few requests visible beside a day with millions.
	usageMinHeight = 1.5
)

// tokenUsage is the dot of the template "usage".
type tokenUsage struct{ wire.Usage }

// readUsage returns the usage of a token, or nil if it has none or the user may not see it.
func readUsage(c *page.Context, accessor string) *tokenUsage {
	path := page.Path("sys/grove/usage")
	if accessor != c.Session.Accessor {
		path = page.Path("sys/grove/own/tokens", accessor, "usage")
		if admin := page.Path(tokensPath, accessor, "usage"); c.Can(page.Need(admin.String(), "read", "sudo")) {
			path = admin
		}
	}
	u := new(tokenUsage)
	if c.Read(path, nil, &u.Usage) != nil || !u.Tracked {
		return nil
	}
	return u
}

// Today returns the last day.
func (u *tokenUsage) Today() wire.UsageDay { return u.Days[len(u.Days)-1] }

// Period returns the requests of all days together, with the first date.
func (u *tokenUsage) Period() wire.UsageDay {
	sum := wire.UsageDay{Date: u.Days[0].Date}
	for _, d := range u.Days {
		sum.Allowed, sum.Refused = sum.Allowed+d.Allowed, sum.Refused+d.Refused
	}
	return sum
}

// Peak returns the requests of the busiest day, which is the top of the chart.
func (u *tokenUsage) Peak() (most uint64) {
	for _, d := range u.Days {
		most = max(most, d.Allowed+d.Refused)
	}
	return most
}

// Width returns the width of the chart.
func (u *tokenUsage) Width() int { return len(u.Days) * usageBarStep }

// usageBar is one day of the chart. Its refused requests stand on its allowed ones.
type usageBar struct {
	wire.UsageDay
	X                       int
	AllowedY, AllowedHeight float64
	RefusedY, RefusedHeight float64
}

// Bars returns the days that have requests.
func (u *tokenUsage) Bars() (bars []usageBar) {
	peak := float64(u.Peak())
	height := func(requests uint64) float64 {
		if requests == 0 {
			return 0
		}
		return max(usageChartHeight*float64(requests)/peak, usageMinHeight)
	}
	for i, d := range u.Days {
		b := usageBar{
			UsageDay: d, X: i*usageBarStep + 1, AllowedHeight: height(d.Allowed), RefusedHeight: height(d.Refused),
		}
		b.AllowedY = usageChartHeight - b.AllowedHeight
		if b.RefusedY = max(b.AllowedY-b.RefusedHeight, 0); d.Allowed+d.Refused > 0 {
			bars = append(bars, b)
		}
	}
	return bars
}
