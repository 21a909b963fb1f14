package holderui

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxIndent is the deepest level that the style sheet indents.
const maxIndent = 4

// tokenRow is one of the user's tokens.
type tokenRow struct {
	wire.TokenData
	Accessor   string `json:"accessor"`
	Parent     string `json:"parent"`
	Children   int    `json:"children"`
	OwnerLabel string `json:"owner_label"`

	Level        int         `json:"-"` // below its topmost ancestor on the page
	SharesBudget bool        `json:"-"` // with its parent, whose row shows it
	IsSession    bool        `json:"-"`
	Usage        *wire.Usage `json:"-"` // nil if it is not tracked
	Can          rowActions  `json:"-"`
}

// rowActions are the buttons of a row.
type rowActions struct{ Rotate, Lock, Unlock, Revoke bool }

// Name returns a text for links and titles.
func (t *tokenRow) Name() string { return t.Label(t.OwnerLabel) }

// Purpose says what an application can do with the token, or is "" unless it is an access token.
func (t *tokenRow) Purpose() string {
	switch access := token.AccessOf(t.Path); access.Kind {
	case token.SignIn:
		return "Your sign-in to " + access.Client
	case token.Consent:
		return access.Client + " acts for you at " + access.Target
	case token.Exchanged:
		return access.Target + " calls Grove for " + access.Client
	}
	return ""
}

// ShortAccessor returns enough of the accessor to tell tokens of one name apart.
func (t *tokenRow) ShortAccessor() string { return t.Accessor[:min(len(t.Accessor), 8)] }

// Today returns the usage of the present day.
func (t *tokenRow) Today() wire.UsageDay { return t.Usage.Days[len(t.Usage.Days)-1] }

// nestRows keeps the order of rows, but moves each below its parent if that is among them.
func nestRows(rows []*tokenRow) (nested []*tokenRow) {
	var addTree func(t *tokenRow, level int)
	addTree = func(t *tokenRow, level int) {
		t.Level, nested = min(level, maxIndent), append(nested, t)
		for _, child := range rows {
			if child.Parent == t.Accessor {
				child.SharesBudget = child.Budget != nil && t.Budget != nil && child.Budget.ID == t.Budget.ID
				addTree(child, level+1)
			}
		}
	}
	for _, t := range rows {
		if !slices.ContainsFunc(rows, func(parent *tokenRow) bool { return parent.Accessor == t.Parent }) {
			addTree(t, 0)
		}
	}
	return nested
}

// completeRows adds the usage, and the actions that the user's policies allow.
func completeRows(c *page.Context, rows []*tokenRow) {
	needs := []page.Permission{page.Need(ownTokensPath+"/revoke", "update"), page.Need(ownLocksPath+"any", "update")}
	for _, t := range rows {
		own := ownTokensPath + "/" + t.Accessor
		needs = append(needs, page.Need(own+"/rotate", "update"), page.Need(own+"/locks", "delete"),
			page.Need(own+"/usage", "read"))
	}
	can := c.CanEach(needs...)
	revoke, lock := can[0], can[1]
	foreign := foreignRows(rows, c.Session.Accessor)
	for i, t := range rows {
		rotate, unlock, usage := can[2+3*i], can[3+3*i], can[4+3*i]
		if t.TrackUsage && usage && c.Read(page.Path(ownTokensPath, t.Accessor, "usage"), nil, &t.Usage) != nil {
			t.Usage = nil // the token has ended meanwhile
		}
		if t.IsSession = t.Accessor == c.Session.Accessor; t.IsSession {
			continue
		}
		byHolder := slices.ContainsFunc(t.Locks, func(name string) bool {
			return strings.HasPrefix(name, fsm.HolderLockPrefix)
		})
		isOwnKey := !foreign[t.Accessor] && t.Purpose() == "" // an application could not get a new value
		t.Can = rowActions{
			Rotate: rotate && isOwnKey, Lock: lock && !byHolder, Unlock: unlock && byHolder, Revoke: revoke,
		}
	}
}

// foreignRows returns the accessors of the rows that are known to lie outside of the session's tree.
// Such a token can be replaced, but not rotated.
func foreignRows(rows []*tokenRow, session string) map[string]bool {
	foreign := map[string]bool{}
	for _, t := range nestRows(rows) {
		foreign[t.Accessor] = t.Accessor != session && (t.Parent == "" || foreign[t.Parent])
	}
	return foreign
}
