// Package namespaceusage reads the limits and the usage of namespaces, for the pages Home and Namespaces.
//
// Contract: the number of calls does not depend on the number of namespaces. The shared template
// namespace_usage.html of package page shows the results.
package namespaceusage

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// LimitsPath is the path of the API that has the limits.
const LimitsPath = "sys/grove/namespace-limits"

// The permissions to read the usage of the session's namespace and of its children, and to list those.
var (
	NeedOwn      = page.Need(LimitsPath, "read")
	NeedChildren = page.Need(LimitsPath+"/", "list")
	NeedList     = page.Need("sys/namespaces/", "list")
)

// Amounts has one number for each limit.
type Amounts struct {
	Memory               int64 `json:"memory_bytes"`
	Mounts, Tokens, Rate int64
}

// Report has the limits of a namespace, and its usage together with all namespaces below it.
type Report struct{ Limits, Configured, Usage Amounts }

// Read returns the report of a child, or without a name that of the session's namespace.
func Read(c *page.Context, name ...string) (*Report, error) {
	r := new(Report)
	if err := c.Read(page.Path(LimitsPath, name...), nil, r); err != nil {
		return nil, err
	}
	return r, nil
}

// Gauges returns the limits that have a usage. The rate has none.
func (r *Report) Gauges() []Gauge {
	return []Gauge{
		{Label: "Memory", Used: r.Usage.Memory, Limit: r.Limits.Memory, inBytes: true},
		{Label: "Tokens", Used: r.Usage.Tokens, Limit: r.Limits.Tokens},
		{Label: "Mounts", Used: r.Usage.Mounts, Limit: r.Limits.Mounts},
	}
}

// Gauge is the usage of one limit.
type Gauge struct {
	Label       string
	Used, Limit int64
	inBytes     bool
}

// IsFull reports whether the limit is reached.
func (g Gauge) IsFull() bool { return g.Used >= g.Limit }

// IsNear reports whether the diagnosis and the metrics count the usage as near the limit.
func (g Gauge) IsNear() bool { return request.NamespaceUsage{Used: g.Used, Most: g.Limit}.IsNear() }

// Percent returns the used part of the limit, rounded down.
func (g Gauge) Percent() int64 { return g.Used * 100 / max(g.Limit, 1) }

// Format returns an amount in the unit of the gauge.
func (g Gauge) Format(n int64) string {
	switch {
	case !g.inBytes:
		return page.Number(n)
	case n < 1<<20:
		return page.Number((n+1023)>>10) + " KiB" // rounded up, so that only nothing is 0
	}
	return strings.TrimSuffix(strconv.FormatFloat(float64(n)/(1<<20), 'f', 1, 64), ".0") + " MiB"
}

// Child is a namespace directly below the session's.
type Child struct {
	ID, Path string
	Locked   bool
	Metadata map[string]string `json:"custom_metadata"`
	Name     string            `json:"-"`
	Report   *Report           `json:"-"` // nil if it was not read

	urgency int64 // of Report
}

// urgency is the percentage of the fullest limit if the namespace is near it, and otherwise 0.
func (r *Report) urgency() (percent int64) {
	if r == nil {
		return 0
	}
	for _, g := range r.Gauges() {
		if g.IsNear() {
			percent = max(percent, g.Percent())
		}
	}
	return percent
}

// ReadChildren returns the children by name. Those near a limit come first, so that a shortened list has them.
func ReadChildren(c *page.Context, withUsage bool) ([]Child, error) {
	listed, err := readList[Child](c, NeedList.Path)
	if err != nil {
		return nil, err
	}
	var reports map[string]*Report
	if withUsage && len(listed) > 0 {
		if reports, err = readList[*Report](c, NeedChildren.Path); err != nil && !page.IsRefusal(err) {
			return nil, err
		}
	}
	children := make([]Child, 0, len(listed))
	for key, n := range listed {
		n.Name, n.Report = strings.TrimSuffix(key, "/"), reports[key]
		n.urgency = n.Report.urgency()
		children = append(children, n)
	}
	slices.SortFunc(children, func(a, b Child) int {
		return cmp.Or(cmp.Compare(b.urgency, a.urgency), cmp.Compare(a.Name, b.Name))
	})
	return children, nil
}

func readList[T any](c *page.Context, path string) (map[string]T, error) {
	var list struct {
		Info map[string]T `json:"key_info"`
	}
	_, err := c.Fetch(page.Call{Method: "LIST", Path: page.Path(path)}, &list)
	// An unknown namespace and an empty list both get 404, and only the second has no message.
	if page.Status(err) == http.StatusNotFound && !strings.Contains(err.Error(), "namespace not found") {
		return nil, nil
	}
	return list.Info, err
}
