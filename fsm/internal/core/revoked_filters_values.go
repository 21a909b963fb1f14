package core

import (
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// An administrator's filter that requires an equality, such as meta.user == "amy", goes into a list for its team
// and that value. Only batch tokens with the value read the list, and they still evaluate the whole filter. A list
// may therefore have too many readers, but never too few: valueLists must yield all that listsRequiredBy names.

const (
	// maxCheckedValueCost bounds the entries that one batch token reads through its values, because its creator
	// chooses their number. A token with more is refused.
	maxCheckedValueCost = 4 * MaxRevokedFilterCost
	// maxOwnerLists bounds the lists that get a copy of one entry, one for each ID of a merged entity.
	maxOwnerLists = 16
)

// The names of the fields in batchHolder.Value. They are on disk.
const (
	ancestorField    = "ancestor"
	displayNameField = "display_name"
	entityField      = "entity"
	metaField        = "meta." // and the key
	parentField      = "parent"
	pathField        = "path"
	roleField        = "role"
)

// valueHolder selects the batch tokens of a team that have a value. It ignores letter case, as some conditions do.
// The team comes last, so that the lists of all teams for one value are adjacent.
func valueHolder(field, value string, team namespace.ID) batchHolder {
	return batchHolder{Value: strings.ToValidUTF8(field+"\x00"+unicode15.ToLower(value)+"\x00"+string(team), "?")}
}

// ancestorLists precedes the Value of each list for an ancestor.
const ancestorLists = ancestorField + "\x00"

// listsRequiredBy returns lists of which each batch token that satisfies c reads at least one, or nil.
func (r *RevokedFilter) listsRequiredBy(c *filter.Condition) (lists []batchHolder) {
	if c.Operator != filter.Equal || c.Value == "" {
		return nil
	}
	var field string
	values := []string{c.Value}
	switch c.Field {
	case filter.Ancestor:
		field = ancestorField
	case filter.DisplayName:
		field = displayNameField
	case filter.Entity:
		field = entityField
	case filter.MetaValue:
		field = metaField + c.Key
	case filter.Parent:
		field = parentField
	case filter.Path:
		field = pathField
	case filter.Role:
		field = roleField
	case filter.Owner:
		field = entityField
		for _, name := range r.Owners {
			if !name.IsGroup {
				values = append(values, name.Entities...)
			}
		}
	}
	if field == "" || len(values) > maxOwnerLists {
		return nil
	}
	for _, v := range values {
		if h := valueHolder(field, v, r.Team); !slices.Contains(lists, h) {
			lists = append(lists, h)
		}
	}
	return lists
}

// chooseValueLists returns the lists for an administrator's entry, or nil if it belongs into that of its team. Of
// several equalities it takes the one with the fewest entries, so a value that many filters share does not overflow.
func (t *revokedFilters) chooseValueLists(r *RevokedFilter) (best []batchHolder) {
	// A RevokeOrphan must find the entries that name an ancestor, and it reads no list of another field.
	ancestors := len(r.namedAncestors(false))
	if r.Dialect == filter.Original || ancestors > 1 {
		return nil
	}
	fewest := 0
	for _, c := range r.bounded.Required() {
		if ancestors == 1 && c.Field != filter.Ancestor {
			continue
		}
		lists, entries := r.listsRequiredBy(c), 0
		for _, h := range lists {
			entries = max(entries, len(t.of(h)))
		}
		if lists != nil && (best == nil || entries < fewest) {
			best, fewest = lists, entries
		}
	}
	return best
}

// valueLists yields the lists of a team for the values of a batch token, in no fixed order. Some are empty.
func (ts *Tokens) valueLists(b *BatchToken, team namespace.ID) iter.Seq[[]*RevokedFilter] {
	table, f := &ts.machine.RevokedPaths.filters, ts.Forest
	return func(yield func([]*RevokedFilter) bool) {
		visit := func(field, value string) bool { return value == "" || yield(table.of(valueHolder(field, value, team))) }
		if !table.hasKeys(valuePrefix) || !visit(displayNameField, b.DisplayName) || !visit(roleField, b.Role) {
			return
		}
		if !visit(pathField, namespace.NameOf(b.Path)) || !visit(parentField, string(b.Parent)) {
			return
		}
		for key, value := range b.Meta { // order: the caller looks for any match
			if !visit(metaField+key, value) {
				return
			}
		}
		for id := range ts.batchLogin(b).Entities {
			if !visit(entityField, id) {
				return
			}
		}
		if !table.hasKeys(valuePrefix + ancestorLists) {
			return
		}
		for ref := f.FindAccessor(b.Parent); ref != 0; ref = f.Parent(ref) {
			if !visit(ancestorField, string(new(f.Token(ref).Copy()).Accessor())) {
				return
			}
		}
	}
}

// listsOfAncestors returns the lists of all teams that name a token or one of its ancestors.
func (ts *Tokens) listsOfAncestors(ref forest.Ref) (lists [][]*RevokedFilter) {
	table, f := &ts.machine.RevokedPaths.filters, ts.Forest
	if !table.hasKeys(valuePrefix + ancestorLists) {
		return nil
	}
	for ; ref != 0; ref = f.Parent(ref) {
		prefix := valueHolder(ancestorField, string(new(f.Token(ref).Copy()).Accessor()), "").key()
		ordered.From(table.byHolder, prefix, func(key string, list []*RevokedFilter) bool {
			if !strings.HasPrefix(key, prefix) {
				return false
			}
			lists = append(lists, list)
			return true
		})
	}
	return lists
}

// batchMatchedValue reports whether an entry in the lists of a team for the values of a batch token has ended it.
func (ts *Tokens) batchMatchedValue(b *BatchToken, team namespace.ID, now token.Instant) bool {
	var matches func(*RevokedFilter) bool
	cost := 0
	for list := range ts.valueLists(b, team) {
		for _, r := range youngerThan(list, b.Issued) {
			if matches == nil {
				matches = ts.batchMatcher(b, now)
			}
			if cost += r.cost(); cost > maxCheckedValueCost || matches(r) {
				return true
			}
		}
	}
	return false
}
