package filter

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

const (
	day = 24 * time.Hour
	// maxDuration and maxYear keep all times within an Instant.
	maxDuration = 100 * 365 * day
	maxYear     = 2200
)

// Range is a closed interval of times or numbers.
type Range struct{ Min, Max int64 }

// Contains reports whether v is in the interval.
func (r Range) Contains(v int64) bool { return r.Min <= v && v <= r.Max }

// origin is the zero point of the bounds of a condition.
type origin uint8

const (
	absolute     origin = 0
	fromNow      origin = 1
	fromMidnight origin = 2 // UTC
	fromEpoch    origin = 3 // the bounds are dates
)

// Range is RangeIn for a cluster whose time is real time.
func (c *Condition) Range(now token.Instant) Range { return c.RangeIn(token.Calendar{}, now) }

// RangeIn returns the values of a time or number field that satisfy the condition at now.
func (c *Condition) RangeIn(calendar token.Calendar, now token.Instant) Range {
	var zero token.Instant
	switch c.origin {
	case absolute:
		return c.bounds
	case fromNow:
		zero, calendar = now, token.Calendar{} // a duration needs no translation
	case fromMidnight:
		zero = calendar.Date(now)
		zero -= zero % token.Date(day)
	}
	r := c.bounds
	if r.Min != math.MinInt64 {
		r.Min = int64(calendar.InstantOfDate(zero + token.Date(r.Min)))
	}
	if r.Max != math.MaxInt64 {
		r.Max = int64(calendar.InstantOfDate(zero + token.Date(r.Max)))
	}
	return r
}

// newRange returns the values that compare to v as the operator says. All values in [v, v+width)
// count as equal to v. For a date, width is one day.
func newRange(operator string, v, width int64) Range {
	switch operator {
	case "<":
		return Range{math.MinInt64, v - 1}
	case "<=":
		return Range{math.MinInt64, v + width - 1}
	case ">":
		return Range{v + 1, math.MaxInt64}
	case ">=":
		return Range{v, math.MaxInt64}
	}
	return Range{v, v + width - 1}
}

func (c *Condition) compileUses() error {
	if c.Operator == IsEmpty {
		return nil
	}
	n, err := strconv.ParseUint(c.Value, 10, 32)
	if err != nil {
		return fmt.Errorf("want a whole number from 0 to %d", uint32(math.MaxUint32))
	}
	c.bounds = newRange(c.Operator, int64(n), 1)
	if c.Operator != Equal {
		c.bounds.Min = max(c.bounds.Min, 1) // 0 means unlimited, which is not "fewer than 3"
	}
	return nil
}

func (c *Condition) compileTTL() error {
	// A lookup shows the TTL 0 for a token that never expires.
	if c.Operator == IsEmpty || c.Operator == Equal && c.Value == "0" {
		c.bounds = Range{math.MaxInt64, math.MaxInt64}
		return nil
	}
	d, err := ParseDuration(c.Value)
	if err != nil {
		return err
	}
	return c.compileDuration(d)
}

// compileDuration compares the time until the expiry, or the age of any other time.
func (c *Condition) compileDuration(d time.Duration) error {
	operator := c.Operator
	if operator == Equal {
		return errors.New("compare a duration with <, <=, > or >=")
	}
	if c.Field != Expires {
		operator, d = strings.NewReplacer("<", ">", ">", "<").Replace(operator), -d
	}
	c.origin, c.bounds = fromNow, newRange(operator, int64(d), 1)
	return nil
}

func (c *Condition) compileTime() error {
	if c.Operator == IsEmpty {
		c.bounds = Range{math.MaxInt64, math.MaxInt64}
		return nil
	}
	if i := slices.Index([]string{"yesterday", "today", "tomorrow"}, c.Value); i >= 0 {
		c.origin, c.bounds = fromMidnight, newRange(c.Operator, int64(i-1)*int64(day), int64(day))
		return nil
	}
	if t, precision := parseTime(c.Value); t.Year() >= 1970 && t.Year() <= maxYear {
		c.origin, c.bounds = fromEpoch, newRange(c.Operator, t.UnixNano(), int64(precision))
		return nil
	}
	// A number without a unit could be a year as well as seconds or days.
	if d, err := ParseDuration(c.Value); err == nil && strings.ContainsAny(c.Value, "smhdw") {
		return c.compileDuration(d)
	}
	return fmt.Errorf(`want a duration without a sign ("24h", "30d"), a date from 1970 to %d ("2026-12-01"), `+
		`a time ("2026-12-01T08:00:00Z"), "yesterday", "today" or "tomorrow"`, maxYear)
}

// parseTime returns the zero time if s is no time. The default zone is UTC.
func parseTime(s string) (t time.Time, precision time.Duration) {
	if seconds, err := strconv.ParseUint(s, 10, 33); err == nil && len(s) == 10 {
		return time.Unix(int64(seconds), 0).UTC(), time.Second // as creation_time in a lookup
	}
	for _, format := range []struct {
		layout    string
		precision time.Duration
	}{
		{time.DateOnly, day},
		{"2006-01-02T15:04", time.Minute}, {"2006-01-02T15:04Z07:00", time.Minute},
		{"2006-01-02T15:04:05", time.Second}, {time.RFC3339, time.Second},
	} {
		if t, err := time.Parse(format.layout, strings.Replace(s, " ", "T", 1)); err == nil {
			if strings.ContainsAny(s, ".,") {
				return t.UTC(), time.Nanosecond
			}
			return t.UTC(), format.precision
		}
	}
	return time.Time{}, 0
}

var durationPattern = regexp.MustCompile(`^(?:([\d.]+)w)?(?:([\d.]+)d)?(\d.*[smh])?$`)

// ParseDuration parses a number of seconds, or a Go duration that may start with weeks and days,
// such as "1w2d12h". It refuses negative durations and those above 100 years.
func ParseDuration(s string) (time.Duration, error) {
	invalid := errors.New(`want a duration of at most 100 years, such as "90m", "24h", "30d" or "2w"`)
	if strings.Trim(s, "0123456789") == "" {
		s += "s"
	}
	parts := durationPattern.FindStringSubmatch(s)
	if parts == nil {
		return 0, invalid
	}
	var sum time.Duration
	for i, factor := range []time.Duration{7 * 24, 24, 1} {
		part := parts[i+1]
		if part == "" {
			continue
		}
		if factor > 1 {
			part += "h"
		}
		d, err := time.ParseDuration(part)
		if err != nil || d > (maxDuration-sum)/factor {
			return 0, invalid
		}
		sum += d * factor
	}
	return sum, nil
}
