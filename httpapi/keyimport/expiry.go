package keyimport

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// DateOrder says which of day and month comes first in a date that ends with its year. Without an
// order, a date with dots starts with the day, and any other one must have a single reading.
type DateOrder string

// The orders of dates.
const (
	DayFirst   DateOrder = "dmy"
	MonthFirst DateOrder = "mdy"
)

// ParseDateOrder accepts the orders and the empty text.
func ParseDateOrder(text string) (DateOrder, error) {
	if order := DateOrder(strings.ToLower(text)); order == "" || order == DayFirst || order == MonthFirst {
		return order, nil
	}
	return "", fmt.Errorf("date order %.16q: want dmy or mdy", text)
}

// The layouts of an expiry are a date, perhaps followed by a time. None is ambiguous.
var (
	dateLayouts = []string{
		"2006-1-2", "2006/1/2", "2 Jan 2006", "2-Jan-2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006",
	}
	timeLayouts = []string{
		"T15:04:05Z07:00", "", " 15:04:05", "T15:04:05", " 15:04", "T15:04", " 3:04:05 PM", " 3:04 PM",
		" 15:04:05Z07:00", " 15:04:05Z07", " 15:04:05Z0700", "T15:04:05Z0700", " 15:04:05 Z07:00", " 15:04:05 Z0700",
		" 15:04:05 UTC",
	}
	neverWords = []string{"never", "none", "null", "infinity"}
	// yearLast matches a date that needs a DateOrder.
	yearLast = lazyregexp.New(`^(\d\d?)([./-])(\d\d?)[./-](\d{4}|\d\d\b)`)
)

// yearFirst rewrites a date that ends with its year. It returns other texts as they are.
func (order DateOrder) yearFirst(text string) (string, error) {
	parts := yearLast.FindStringSubmatch(text)
	if parts == nil {
		return text, nil
	}
	const months = 12
	day, _ := strconv.Atoi(parts[1])
	month, _ := strconv.Atoi(parts[3])
	switch guessed := order == "" && parts[2] != "."; {
	case len(parts[4]) == 2:
		return "", errors.New("the year of the expiry has two digits: write it as 2030-01-31")
	case order == MonthFirst, guessed && month > months:
		day, month = month, day
	case guessed && day <= months && day != month:
		return "", errors.New("the expiry does not tell day from month: set the date order to dmy or mdy, " +
			"or write it as 2030-01-31")
	}
	if month > months {
		return "", errors.New("the expiry has a month above 12: check the date order")
	}
	return fmt.Sprintf("%s-%d-%d%s", parts[4], month, day, text[len(parts[0]):]), nil
}

// neverYear is the year with which some systems express that a key does not expire.
const neverYear = 9999

// parseExpiry returns a time in the format of RFC 3339, or "" for a key that does not expire.
func parseExpiry(text string, order DateOrder) (string, error) {
	text, err := order.yearFirst(text)
	if err != nil {
		return "", err
	}
	switch at, ok := parseTime(text); {
	case ok && at.Year() < neverYear:
		return at.UTC().Format(time.RFC3339), nil
	case ok || slices.Contains(neverWords, strings.ToLower(text)):
		return "", nil
	}
	return "", errors.New("the expiry is not a time: want 2030-01-31, 2030-01-31T12:00:00Z, " +
		"Unix seconds or milliseconds, or nothing")
}

// parseTime takes a time without a zone as UTC.
func parseTime(text string) (time.Time, bool) {
	const secondsDigits, millisecondsDigits = 10, 13 // from 2001 to 2286
	switch n, err := strconv.ParseUint(text, 10, 63); {
	case err == nil && len(text) == secondsDigits:
		return time.Unix(int64(n), 0), true
	case err == nil && len(text) == millisecondsDigits:
		return time.UnixMilli(int64(n)), true
	}
	for _, date := range dateLayouts {
		for _, clock := range timeLayouts {
			if at, err := time.Parse(date+clock, text); err == nil {
				return at, at.Year() > 1 // the zero time of a program may mean never, or long ago
			}
		}
	}
	return time.Time{}, false
}
