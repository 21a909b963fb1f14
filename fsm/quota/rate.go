package quota

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Bounds of a rate limit.
const (
	MaxRate     = 1e12
	MaxInterval = 366 * 24 * time.Hour
)

// Rate defines a rate limit quota. The CBOR keys are on disk: never reuse one.
type Rate struct {
	Name     string        `cbor:"1,keyasint"`
	Scope    Selector      `cbor:"2,keyasint,omitzero"`
	Rate     Requests      `cbor:"3,keyasint"`
	Interval time.Duration `cbor:"4,keyasint"`
	// Block is how long a group is refused after it has exceeded the rate.
	Block   time.Duration `cbor:"5,keyasint,omitempty"`
	GroupBy Grouping      `cbor:"6,keyasint"`
	// Secondary is the rate of the requests that GroupBy cannot assign to a holder. It is empty for
	// groupings without a holder.
	Secondary Requests `cbor:"7,keyasint,omitempty"`
	MetaKey   string   `cbor:"8,keyasint,omitempty"` // only for the holder ByMeta
	// ID names the counts of the quota on all nodes. Each write draws a new one, so counting starts
	// over.
	ID uint64 `cbor:"9,keyasint"`
}

// Valid reports whether the fields other than Scope are within their bounds and fit together.
func (r *Rate) Valid() bool {
	holder := r.GroupBy.Holder()
	return r.Name != "" && len(r.Name) <= MaxName && r.ID != 0 && slices.Contains(Groupings(), r.GroupBy) &&
		r.Interval >= time.Second && r.Interval <= MaxInterval && r.Block >= 0 && r.Block <= MaxInterval &&
		r.Rate.Valid() && (holder == "" && r.Secondary == "" || holder != "" && r.Secondary.Valid()) &&
		(holder == ByMeta) == (r.MetaKey != "") && len(r.MetaKey) <= MaxName
}

// Requests is a number of requests in decimal notation. The API accepts fractions, and the state
// holds no floating-point numbers.
type Requests string

// ParseRequests returns the shortest notation of a number, and false unless the number is above 0
// and at most MaxRate.
func ParseRequests(text string) (Requests, bool) {
	n, err := strconv.ParseFloat(text, 64)
	return Requests(strconv.FormatFloat(n, 'f', -1, 64)), err == nil && n > 0 && n <= MaxRate
}

// Valid reports whether r is a result of ParseRequests.
func (r Requests) Valid() bool {
	parsed, ok := ParseRequests(string(r))
	return ok && parsed == r
}

// Whole returns the number of requests that are admitted: r rounded, and at least 1.
func (r Requests) Whole() uint64 {
	n, _ := strconv.ParseFloat(string(r), 64)
	return max(1, uint64(math.Round(n)))
}

// Grouping tells which requests share a count. It is "ip", "none", or a HolderKind followed by
// "_then_" and one of these two for the requests without such a holder.
type Grouping string

// The groupings that ignore the token.
const (
	ByAddress Grouping = "ip"
	Together  Grouping = "none"
)

// HolderKind is the property of a token by which its requests are grouped.
type HolderKind string

// Holder is the former name of HolderKind.
//
// Deprecated: Use HolderKind.
type Holder = HolderKind

// The kinds of holders. An issued token is an orphan, or was made with a role or with sudo. All other tokens
// count as the nearest issued token above them, so a child gets no count of its own.
const (
	ByEntity HolderKind = "entity"
	ByToken  HolderKind = "token" // the issued token
	ByTree   HolderKind = "tree"  // the orphan at the top
	ByMeta   HolderKind = "meta"  // a metadata value of the issued token
)

const then = "_then_"

// Groupings returns all groupings.
func Groupings() []Grouping {
	all := []Grouping{ByAddress, Together}
	for _, h := range []HolderKind{ByEntity, ByToken, ByTree, ByMeta} {
		all = append(all, Grouping(h)+then+ByAddress, Grouping(h)+then+Together)
	}
	return all
}

// Holder returns the holder of the grouping, or "".
func (g Grouping) Holder() HolderKind {
	if holder, _, ok := strings.Cut(string(g), then); ok {
		return HolderKind(holder)
	}
	return ""
}

// UsesAddress reports whether requests without a holder are grouped by their addresses.
func (g Grouping) UsesAddress() bool { return strings.HasSuffix(string(g), string(ByAddress)) }

// RateRule is a Rate with the values that each request needs.
type RateRule struct {
	Rate
	Holder HolderKind
	// Limit applies to the requests of a holder, and OtherLimit to all other requests.
	Limit, OtherLimit uint64
}

// RateTable holds the rate limits for the decisions about requests. It is immutable.
type RateTable struct {
	Index[RateRule]
	Config Config
	ids    map[uint64]bool
}

// NewRateTable returns the table of valid quotas, or nil if there are none.
func NewRateTable(quotas []Rate, config Config) *RateTable {
	if len(quotas) == 0 {
		return nil
	}
	t := &RateTable{Config: config, ids: make(map[uint64]bool, len(quotas))}
	for _, q := range quotas {
		rule := &RateRule{Rate: q, Holder: q.GroupBy.Holder(), Limit: q.Rate.Whole()}
		if rule.OtherLimit = rule.Limit; rule.Holder != "" {
			rule.OtherLimit = q.Secondary.Whole()
		}
		t.Add(q.Scope, rule)
		t.ids[q.ID] = true
	}
	return t
}

// Has reports whether a quota has that ID. t may be nil.
func (t *RateTable) Has(id uint64) bool { return t != nil && t.ids[id] }
