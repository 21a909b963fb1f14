package quotaapi

import (
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// recountWait is how long a write waits for the count of the existing tokens and leases.
const recountWait = 10 * time.Second

func countRoutes() []request.Route {
	fields := selectorFields.With(engine.Fields{"max_leases": engine.Integer, "max_leases_per_entity": engine.Integer})
	return []request.Route{
		{
			Path: basePath + quota.LeaseCount + request.OptionalSlash,
			Ops:  request.Ops{acl.List: request.Read(listCounts)},
		},
		{Path: basePath + quota.LeaseCount + "/{name}", Ops: request.Ops{
			acl.Read:   request.Query(engine.Fields{"entity_id": engine.Text}, readCount),
			acl.Update: request.Write(fields, writeCount).Needs(quotaFeature),
			acl.Delete: request.Write(nil, deleteCount).Needs(quotaFeature),
		}},
	}
}

type countData struct {
	selectorData
	Max           int  `json:"max_leases"`
	Counter       int  `json:"counter"`
	MaxPerEntity  int  `json:"max_leases_per_entity,omitempty"`
	EntityCounter *int `json:"entity_counter,omitempty"`
	Counting      bool `json:"counting,omitempty"`
}

func describeCount(q fsm.LeaseQuotaStatus) countData {
	return countData{
		selectorData: describeSelector(quota.LeaseCount, q.Name, q.Scope),
		Max:          q.Max, Counter: q.Counter, MaxPerEntity: q.MaxPerEntity, Counting: q.Counting,
	}
}

func leaseQuotas(n request.Cluster) (all []fsm.LeaseQuotaStatus) {
	n.View(func(v fsm.ClusterView) { all = v.LeaseQuotas().All() })
	return all
}

// listCounts describes only those quotas in key_info that the caller may read.
func listCounts(rq *request.Context) (*wire.Response, error) {
	var names []string
	info, rights := map[string]countData{}, rq.Scope().TokenACL(&rq.Caller, 0)
	for _, q := range leaseQuotas(rq.Cluster()) {
		names = append(names, q.Name)
		if rights.Allowed(acl.Request{Op: acl.Read, Path: rq.Path + q.Name}).Allowed {
			info[q.Name] = describeCount(q)
		}
	}
	if len(names) == 0 {
		return nil, apierror.ErrNotFound
	}
	return wire.System(map[string]any{"keys": names, "key_info": info}), nil
}

func readCount(rq *request.Context) (*wire.Response, error) {
	var q fsm.LeaseQuotaStatus
	var exists bool
	var ofEntity int
	entity, forEntity := identity.ParseID(rq.Fields.Text("entity_id"))
	rq.Cluster().View(func(v fsm.ClusterView) {
		q, exists = v.LeaseQuotas().Get(rq.Fields.Text("name"))
		ofEntity = v.LeaseQuotas().EntityCounter(q.Name, entity)
	})
	data := describeCount(q)
	switch {
	case !exists:
		return nil, apierror.ErrNotFound
	case forEntity && q.MaxPerEntity > 0:
		data.EntityCounter = &ofEntity
	case rq.Fields.Has("entity_id"):
		return nil, apierror.BadRequest("'entity_id' must be the ID of an entity, " +
			"and needs a quota with 'max_leases_per_entity'")
	}
	return wire.System(data), nil
}

func deleteCount(rq *request.Context) (*wire.Response, error) {
	return nil, propose(rq, &fsm.DeleteLeaseQuota{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")})
}

func writeCount(rq *request.Context) (*wire.Response, error) {
	c, err := countCommand(rq)
	if err == nil {
		err = propose(rq, c)
	}
	if err == nil && !awaitRecount(rq, c.Name) {
		rq.Warn("The quota is stored, and takes effect when the existing tokens and leases are counted. Until then, " +
			"a read of it shows counting=true")
	}
	return nil, err
}

// countCommand builds the command of a write. With path, the write replaces the quota, because tools
// such as Terraform omit the fields that they want to reset. Without path, it changes only its fields.
func countCommand(rq *request.Context) (c *fsm.PutLeaseQuota, err error) {
	c = &fsm.PutLeaseQuota{Caller: rq.CommandCaller()}
	if c.Name, err = readName(rq); err != nil {
		return nil, err
	}
	var old fsm.LeaseQuotaStatus
	rq.Cluster().View(func(v fsm.ClusterView) { old, c.Update = v.LeaseQuotas().Get(c.Name) })
	if c.Max, err = readLimit(rq.Fields, "max_leases"); err != nil {
		return nil, err
	}
	if c.MaxPerEntity, err = readLimit(rq.Fields, "max_leases_per_entity"); err != nil {
		return nil, err
	}
	selector, err := readSelector(rq, old.Scope)
	if rq.Fields.Has("path") || rq.Fields.Has("role") {
		c.Scope = &selector
	}
	switch q := c.Merged(old.Quota); {
	case q.Max == 0 && q.MaxPerEntity == 0:
		return nil, apierror.BadRequest("'max_leases' is invalid: it must be at least 1, " +
			"unless 'max_leases_per_entity' is set")
	case selector.Mount == quota.Applications:
		return nil, apierror.BadRequest("invalid mount path %q: no tokens or leases are made there", selector.Path())
	case q.Max > 0:
		warnIfShared(rq, quota.LeaseCount, c.Name, selector)
	}
	return c, err
}

// readLimit returns nil for a limit that the write leaves as it is.
func readLimit(f engine.Values, name string) (*int, error) {
	switch n := f.Integer(name); {
	case n < 0 || n > leasecount.MaxLimit:
		return nil, apierror.BadRequest("'%s' is invalid: want a number from 1 to %d", name, leasecount.MaxLimit)
	case f.Has(name) || f.Has("path"):
		return new(int(n)), nil
	}
	return nil, nil
}

// awaitRecount reports whether the limits of a quota have come into force in time.
func awaitRecount(rq *request.Context, name string) bool {
	ctx, cancel := context.WithTimeout(rq.Ctx, recountWait)
	defer cancel()
	for index := rq.Outcome.Index; rq.Node.WaitIndex(ctx, index) == nil; index++ {
		var q fsm.LeaseQuotaStatus
		rq.Cluster().View(func(v fsm.ClusterView) {
			q, _ = v.LeaseQuotas().Get(name)
			index = v.Index()
		})
		if !q.Counting {
			return true
		}
	}
	return false
}

// CollectLeaseCountMetrics yields the metrics of the lease count quotas.
func CollectLeaseCountMetrics(n request.Cluster, yield func(metric.Metric)) {
	for _, q := range leaseQuotas(n) {
		yield(metric.Metric{ID: metric.LeaseQuotaCounter, LabelValue: q.Name, Value: float64(q.Counter)})
		yield(metric.Metric{ID: metric.LeaseQuotaRefusals, LabelValue: q.Name, Value: float64(q.Violations)})
		if q.Max > 0 {
			yield(metric.Metric{ID: metric.LeaseQuotaMax, LabelValue: q.Name, Value: float64(q.Max)})
		}
	}
}
