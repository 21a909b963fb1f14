package ownerapi

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var ownerFeature = request.Feature{Name: "selecting tokens by their owner", Since: fsm.IdentityVersion}

// maxHoldings is the number of trees, and of leases, that a response lists.
const maxHoldings = 50

// holdingsData describes an entity with its tokens and leases.
type holdingsData struct {
	Entity       entityRow         `json:"entity"`
	Groups       []string          `json:"groups"`
	Tokens       uint64            `json:"tokens"`
	ByPath       map[string]uint64 `json:"by_path"`
	Trees        uint64            `json:"trees"`
	LargestTrees []treeRow         `json:"largest_trees"`
	Leases       uint64            `json:"leases"`
	FirstLeases  []leaseRow        `json:"first_leases"`
}

type treeRow struct {
	Accessor    token.Accessor `json:"accessor"`
	DisplayName string         `json:"display_name"`
	Label       string         `json:"label"`
	Path        string         `json:"path"`
	ExpireTime  *time.Time     `json:"expire_time"`
	Tokens      uint64         `json:"tokens"`
}

type leaseRow struct {
	ID         string         `json:"id"`
	Accessor   token.Accessor `json:"accessor"`
	ExpireTime time.Time      `json:"expire_time"`
}

// ownerOfPath returns the ID in the path, and the filter that selects its tokens.
func ownerOfPath(rq *request.Context) (id identity.ID, f *filter.Filter, err error) {
	if id, err = parseID(rq, "id"); err != nil {
		return id, nil, err
	}
	if err := ownerFeature.Check(rq.Node); err != nil {
		return id, nil, err
	}
	f, err = filter.Parse(fsm.OwnerFilter(id))
	return id, f, err
}

func readHoldings(rq *request.Context) (*wire.Response, error) {
	id, f, err := ownerOfPath(rq)
	if err != nil {
		return nil, err
	}
	search, err := rq.Selection().Search()
	if err != nil {
		return nil, err
	}
	held, err := search.Holdings(f, maxHoldings)
	if err != nil {
		return nil, err
	}
	d, stored := newHoldingsData(rq, &held), false
	rq.Scope().View(func(v fsm.ScopeView) {
		var e identity.Entity
		if e, stored = v.Identities().OfToken(id.String()); !stored {
			e.ID = id
		}
		d.Entity, d.Groups = readMountPaths(v).entityRow(v, &e), wire.OrEmpty(v.Owner(id.String()).Groups)
	})
	if !stored && (d.Tokens == 0 || !rq.InRoot()) {
		return nil, errNoEntity
	}
	return wire.System(rq.Names().Shown(d)), nil
}

func newHoldingsData(rq *request.Context, h *fsm.Holdings) *holdingsData {
	calendar := rq.Clock().Calendar()
	d := &holdingsData{
		Tokens: h.Trees.Tokens, ByPath: h.ByPath, Trees: h.Trees.Trees, Leases: h.Leases, LargestTrees: []treeRow{},
		FirstLeases: []leaseRow{},
	}
	for _, b := range h.Trees.Branches {
		label := wire.NewTokenData(calendar, &b.Record, "", rq.State.Now).Label(rq.Node.OwnerLabel(&b.Record))
		d.LargestTrees = append(d.LargestTrees, treeRow{
			b.Record.Accessor, b.Record.DisplayName, label, b.Record.Path, wire.TimeOrNull(calendar, b.End), b.Tokens,
		})
	}
	for _, l := range h.FirstLeases {
		d.FirstLeases = append(d.FirstLeases, leaseRow{l.ID, l.Token, calendar.Time(l.Expires)})
	}
	return d
}
