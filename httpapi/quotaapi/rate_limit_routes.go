package quotaapi

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func rateRoutes() []request.Route {
	fields := selectorFields.With(engine.Fields{
		"rate": engine.Text, "interval": engine.Seconds, "block_interval": engine.Seconds,
		"group_by": engine.Text, "secondary_rate": engine.Text, "meta_key": engine.Text,
	})
	return []request.Route{
		{Path: basePath + quota.RateLimit + request.OptionalSlash, Ops: request.Ops{acl.List: request.Read(listRates)}},
		{Path: basePath + quota.RateLimit + "/{name}", Ops: request.Ops{
			acl.Read:   request.Read(readRate),
			acl.Update: request.Write(fields, writeRate).Needs(quotaFeature),
			acl.Delete: request.Write(nil, deleteRate).Needs(quotaFeature),
		}},
	}
}

type rateData struct {
	selectorData
	Rate          json.Number    `json:"rate"`
	Interval      int64          `json:"interval"`
	BlockInterval int64          `json:"block_interval"`
	GroupBy       quota.Grouping `json:"group_by"`
	SecondaryRate json.Number    `json:"secondary_rate"`
	MetaKey       string         `json:"meta_key,omitempty"`
}

func describeRate(q *quota.Rate) rateData {
	return rateData{
		selectorData: describeSelector(quota.RateLimit, q.Name, q.Scope), Rate: json.Number(q.Rate),
		Interval: wire.Seconds(q.Interval), BlockInterval: wire.Seconds(q.Block),
		GroupBy: q.GroupBy, SecondaryRate: json.Number(cmp.Or(q.Secondary, "0")), MetaKey: q.MetaKey,
	}
}

func rateQuotas(n request.Cluster) (qs fsm.RateQuotas) {
	n.View(func(v fsm.ClusterView) { qs = v.RateQuotas() })
	return qs
}

// listRates describes only those quotas in key_info that the caller may read.
func listRates(rq *request.Context) (*wire.Response, error) {
	var names []string
	info, rights := map[string]rateData{}, rq.Scope().TokenACL(&rq.Caller, 0)
	for _, q := range rateQuotas(rq.Cluster()).All() {
		names = append(names, q.Name)
		if rights.Allowed(acl.Request{Op: acl.Read, Path: rq.Path + q.Name}).Allowed {
			info[q.Name] = describeRate(&q)
		}
	}
	if len(names) == 0 {
		return nil, apierror.ErrNotFound
	}
	return wire.System(map[string]any{"keys": names, "key_info": info}), nil
}

func readRate(rq *request.Context) (*wire.Response, error) {
	q, exists := rateQuotas(rq.Cluster()).Get(rq.Fields.Text("name"))
	if !exists {
		return nil, apierror.ErrNotFound
	}
	return wire.System(describeRate(&q)), nil
}

func deleteRate(rq *request.Context) (*wire.Response, error) {
	return nil, propose(rq, &fsm.DeleteRateQuota{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")})
}

func writeRate(rq *request.Context) (*wire.Response, error) {
	name, err := readName(rq)
	if err != nil {
		return nil, err
	}
	old, _ := rateQuotas(rq.Cluster()).Get(name)
	q, err := updatedRate(rq, old)
	if err != nil {
		return nil, err
	}
	var id [8]byte
	if _, err := io.ReadFull(rq.Node.Rand, id[:]); err != nil {
		return nil, fmt.Errorf("generating the ID of a quota: %w", err)
	}
	q.Name, q.ID = name, binary.BigEndian.Uint64(id[:])|1
	warnIfShared(rq, quota.RateLimit, name, q.Scope)
	return nil, propose(rq, &fsm.PutRateQuota{Caller: rq.CommandCaller(), Quota: q, Replaces: old.ID})
}

// updatedRate applies the fields of a write. With path, the write replaces the quota, because tools
// such as Terraform omit the fields that they want to reset. Without path, it changes only its fields.
func updatedRate(rq *request.Context, old quota.Rate) (q quota.Rate, err error) {
	f := rq.Fields
	if !f.Has("path") {
		q = old
	}
	if q.Secondary == q.Rate {
		q.Secondary = "" // it keeps following the rate
	}
	var ok bool
	if q.Rate, ok = quota.ParseRequests(textOr(f, "rate", string(q.Rate))); !ok {
		return q, apierror.BadRequest("'rate' is invalid: want a number above 0 and at most %.0f", quota.MaxRate)
	}
	engine.Set(f, "interval", &q.Interval)
	engine.Set(f, "block_interval", &q.Block)
	if q.Interval = cmp.Or(q.Interval, time.Second); max(q.Interval, q.Block) > quota.MaxInterval {
		return q, apierror.BadRequest("'interval' and 'block_interval' may be at most %d seconds",
			wire.Seconds(quota.MaxInterval))
	}
	if err := updateGrouping(f, &q); err != nil {
		return q, err
	}
	q.Scope, err = readSelector(rq, old.Scope)
	return q, err
}

// updateGrouping sets group_by and the fields that depend on it.
func updateGrouping(f engine.Values, q *quota.Rate) error {
	q.GroupBy = cmp.Or(quota.Grouping(textOr(f, "group_by", string(q.GroupBy))), quota.ByAddress)
	if !slices.Contains(quota.Groupings(), q.GroupBy) {
		return apierror.BadRequest("invalid grouping mode %.64q: 'group_by' must be one of %v",
			q.GroupBy, quota.Groupings())
	}
	holder := q.GroupBy.Holder()
	if holder == "" {
		q.Secondary = ""
	}
	if holder != quota.ByMeta {
		q.MetaKey = ""
	}
	if q.MetaKey = textOr(f, "meta_key", q.MetaKey); (holder == quota.ByMeta) != (q.MetaKey != "") ||
		len(q.MetaKey) > quota.MaxName {
		return apierror.BadRequest("'meta_key' has 1 to %d bytes if 'group_by' is meta_then_ip or meta_then_none, "+
			"and is empty otherwise", quota.MaxName)
	}
	text := cmp.Or(textOr(f, "secondary_rate", string(q.Secondary)), "0")
	switch secondary, ok := quota.ParseRequests(text); {
	case holder == "" && ok:
		return apierror.BadRequest("secondary rate is only valid when using entity-based grouping, "+
			"or grouping by token, tree or meta: 'secondary_rate' must be 0 for 'group_by' %s", q.GroupBy)
	case ok:
		q.Secondary = secondary
	case strings.Trim(text, "0.") != "":
		return apierror.BadRequest("'secondary_rate' is invalid: the secondary rate must be greater than or equal to "+
			"0, and at most %.0f", quota.MaxRate)
	case holder != "":
		q.Secondary = q.Rate
	}
	return nil
}

// textOr returns a field, or otherwise if the field was not sent.
func textOr(f engine.Values, name, otherwise string) string {
	engine.Set(f, name, &otherwise)
	return otherwise
}

func resolvesRoles(n request.Cluster, mt *mount.Mount) (ok bool) {
	if e := n.Engines.Of(mt); e != nil {
		_, ok = e.Method.(engine.RoleResolver)
	}
	return ok
}
