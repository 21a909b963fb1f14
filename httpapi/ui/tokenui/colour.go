package tokenui

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
)

// colourGroup is an entry of the drawing's legend.
type colourGroup struct {
	Label string
	// Step is the position on a scale from 1 (red) to 5 (grey). It is 0 for names, whose colours
	// legend.js chooses, because only the browser knows all branches that are open.
	Step int
}

// scale divides durations into groups by their upper bounds.
type scale []scaleRange

type scaleRange struct {
	upTo  time.Duration
	group colourGroup
}

const day = 24 * time.Hour

var (
	lifetimeScale = scale{
		{time.Hour, colourGroup{"Under 1 hour", 1}},
		{day, colourGroup{"Under 1 day", 2}},
		{7 * day, colourGroup{"Under 1 week", 3}},
		{math.MaxInt64, colourGroup{"Over 1 week", 4}},
	}
	idleScale = scale{
		{time.Hour, colourGroup{"Within 1 hour", 4}},
		{day, colourGroup{"Within 1 day", 3}},
		{30 * day, colourGroup{"Within 30 days", 2}},
		{math.MaxInt64, colourGroup{"Over 30 days ago", 1}},
	}
)

func (s scale) groupOf(d time.Duration) colourGroup {
	return s[slices.IndexFunc(s, func(r scaleRange) bool { return d <= r.upTo })].group
}

// ColourGroups returns the token's group in each colouring of the drawing.
func (t token) ColourGroups() map[string]colourGroup {
	groups := map[string]colourGroup{
		"lifetime": {"Never expires", 5},
		"use":      {"No use recorded", 5},
		"path":     {Label: t.Path},
		"policy":   {Label: cmp.Or(strings.Join(t.ownPolicies(), ", "), "No policy")},
	}
	if t.ExpireTime != nil {
		groups["lifetime"] = lifetimeScale.groupOf(time.Duration(t.TTL) * time.Second)
	}
	if !t.LastUsed.IsZero() {
		groups["use"] = idleScale.groupOf(time.Since(t.LastUsed))
	}
	if mount, _, hasUser := strings.Cut(t.Path, "/login/"); hasUser {
		groups["path"] = colourGroup{Label: mount + "/login"}
	}
	return groups
}
