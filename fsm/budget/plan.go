package budget

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of plans.
const (
	EarlierPlans    = 1000 // their number, below cluster version 10
	MaxRateInterval = 24 * time.Hour
	// planBytes is the estimated memory of a plan.
	planBytes = 256
)

// PlanID is the digest of the name of a plan, so it means the same plan before and after a restore.
type PlanID uint64

func planID(name string) PlanID { return PlanID(digest("plan", name)) }

// digest is never 0.
func digest(purpose, name string) uint64 {
	sum := sha256.Sum256([]byte(purpose + "\x00" + name))
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// Plan holds the limits of each of its customers. A zero number sets no limit. The CBOR keys are on
// disk: never renumber or reuse one.
type Plan struct {
	Name     string `cbor:"1,keyasint"`
	Requests uint64 `cbor:"2,keyasint,omitempty"` // in a month
	MaxKeys  uint64 `cbor:"3,keyasint,omitempty"`
	// Rate is the number of requests in RateInterval. The nodes enforce it, outside of the log.
	Rate         uint64        `cbor:"4,keyasint,omitempty"`
	RateInterval time.Duration `cbor:"5,keyasint"`
	// WarnPercent is the share of Requests from which a budget is low; 0 means never.
	WarnPercent uint64 `cbor:"6,keyasint,omitempty"`
	// MaxCost is the largest cost of one check, at least 1. The holder of a key can state a cost, too.
	MaxCost uint64 `cbor:"7,keyasint"`
}

// NewPlan returns a plan without limits.
func NewPlan(name string) Plan {
	return Plan{Name: name, RateInterval: time.Second, WarnPercent: 80, MaxCost: 1}
}

var planName = regexp.MustCompile(`^[a-z0-9][a-z0-9_.-]{0,63}$`)

// Valid reports whether the name and the numbers are within their bounds.
func (p *Plan) Valid() bool {
	return planName.MatchString(p.Name) && max(p.Requests, p.MaxKeys, p.Rate, p.MaxCost) <= MaxLimit &&
		p.MaxCost > 0 && p.WarnPercent <= 100 && p.RateInterval >= time.Second && p.RateInterval <= MaxRateInterval
}

// IsLow reports whether spent requests have reached the share of the warning.
func (p *Plan) IsLow(spent uint64) bool { return isLow(spent, p.Requests, p.WarnPercent) }

// planSet is immutable, like its plans.
type planSet struct{ byID ordered.Tree[*Plan] }

func (id PlanID) key() string { return keyOf(token.BudgetID(id)) }

// find returns the plan with that ID, or nil.
func (ps planSet) find(id PlanID) *Plan {
	var key [8]byte // unlike PlanID.key, this allocates nothing
	binary.BigEndian.PutUint64(key[:], uint64(id))
	return ordered.At(ps.byID, string(key[:]))
}

func (ps planSet) with(p *Plan) planSet {
	return planSet{ordered.Put(ps.byID, planID(p.Name).key(), p, 0)}
}

// resolve gives the budget of a customer the limits of its plan. The budget does not store them, so
// changing a plan is one write for any number of customers.
func (ps planSet) resolve(b *Budget) {
	if b.Plan != 0 {
		p := ps.find(b.Plan)
		b.Limits = Limits{Requests: p.Requests, Tokens: p.MaxKeys, Refill: Monthly}
	}
}

func (ps planSet) sorted() []*Plan {
	return slices.SortedFunc(slices.Values(ordered.Values(ps.byID)), func(a, b *Plan) int {
		return cmp.Compare(a.Name, b.Name)
	})
}

// Plan returns the plan with that name, or nil. It must not be modified.
func (t *Table) Plan(name string) *Plan { return t.plans.find(planID(name)) }

// PlanOf returns the plan of the customer that a chain belongs to, or nil. It must not be modified.
func (t *Table) PlanOf(c Chain) *Plan {
	if b := c.Customer(); b != nil {
		return t.plans.find(b.Plan)
	}
	return nil
}

// Plans returns all plans, sorted by name. They must not be modified.
func (t *Table) Plans() []*Plan { return t.plans.sorted() }

// Plans returns all plans, sorted by name.
func (f Frozen) Plans() []*Plan { return f.plans.sorted() }

// NumPlans returns the number of plans.
func (t *Table) NumPlans() int { return ordered.Len(t.plans.byID) }

// CustomersOn returns the number of customers that have the plan.
func (t *Table) CustomersOn(plan string) int { return t.planCustomers[planID(plan)] }

// PutPlan adds or replaces a valid plan.
func (t *Table) PutPlan(p Plan) { t.plans = t.plans.with(&p) }

// DeletePlan removes a plan without customers.
func (t *Table) DeletePlan(name string) {
	t.plans = planSet{ordered.Delete(t.plans.byID, planID(name).key())}
	delete(t.planCustomers, planID(name))
}

// RestorePlan adds a row of a snapshot.
func (t *Table) RestorePlan(p Plan) error {
	if !p.Valid() || t.Plan(p.Name) != nil {
		return fmt.Errorf("the plan %q is invalid or listed twice", p.Name)
	}
	t.PutPlan(p)
	return nil
}
