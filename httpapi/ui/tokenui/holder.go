package tokenui

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const ownTokensPath = "sys/grove/own/tokens"

var needRevokeOwn = page.Need(ownTokensPath+"/revoke", "update")

// usesOwnRoute reports whether the user lacks the permission for all tokens, and has that for their own.
func usesOwnRoute(c *page.Context, all, own page.Permission) bool {
	can := c.CanEach(all, own)
	return !can[0] && can[1]
}

// holderOffers holds the links and buttons of a token's page that need no sudo.
type holderOffers struct{ Tree, Lock, Unlock, Revoke, Entity bool }

// holderOffersFor leaves out the actions that an administrator's offers already have.
func holderOffersFor(c *page.Context, t token, admin offers) holderOffers {
	own := ownTokensPath + "/" + t.Accessor
	can := c.CanEach(
		page.Need(own, "read"), page.Need("sys/grove/own/locks/"+placeholderLock, "update"), page.Need(own+"/locks",
			"delete"), needRevokeOwn,
		page.Need(tokensPath+"/"+t.Accessor+"/locks", "delete", "sudo"),
		page.Need("identity/entity/id/"+t.EntityID, "read"),
	)
	byHolder := slices.ContainsFunc(t.Locks, func(name string) bool {
		return strings.HasPrefix(name, fsm.HolderLockPrefix)
	})
	var held token
	isOwn := can[0] && !(admin.Search && admin.Lock && admin.Revoke) &&
		c.Read(page.Path(ownTokensPath, t.Accessor), nil, &held) == nil
	isOther := isOwn && t.Accessor != c.Session.Accessor
	return holderOffers{
		Tree: isOwn && held.Children > 0 && !admin.Search, Lock: isOther && can[1] && !admin.Lock && !byHolder,
		Unlock: byHolder && (can[4] || isOther && can[2]), Revoke: isOther && can[3] && !admin.Revoke, Entity: can[5],
	}
}
