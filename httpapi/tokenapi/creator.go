package tokenapi

import (
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// bindToCreator makes the token count for its creator, in the cases that Apply cannot handle. Apply
// never sees a new batch token. Nor can it find the account for rate limits, because the account
// depends on the policies of the ancestors.
func (d *tokenDraft) bindToCreator() error {
	rq, rec := d.rq, &d.rec
	issued := (rec.Orphan() || d.role != nil) && !rq.Auth.Decision.Sudo
	isBatchOrphan := rec.Type == token.Batch && rec.Orphan()
	if !issued && !isBatchOrphan && !rq.Caller.Login.AwaitsSwitch() {
		return nil
	}
	var supported, mayCreate bool
	rq.Scope().View(func(v fsm.ScopeView) {
		supported = v.ClusterVersion() >= fsm.CreatorVersion
		mayCreate = rq.CallerMayCreate(v)
	})
	switch {
	case !supported:
		return nil
	case !mayCreate:
		return apierror.New(http.StatusForbidden, refusal.New(refusal.CreatorNotActive).Error())
	}
	rec.BindTo(rq.Caller.Login, d.elevated)
	if issued {
		rec.Login.Account = d.account().Pack()
	}
	return nil
}

// account returns the rate limit account of an orphan or of the token of a role. The token is counted
// on its own only if its role makes orphans or the keys of customers. Any other token shares the
// account of its creator.
func (d *tokenDraft) account() token.Account {
	holder := d.rq.Node.RateLimits.AccountOf(d.rq)
	own, _ := d.rq.Node.ServiceProfile(&d.rec)
	if d.role != nil && (d.role.Orphan || d.role.IssuesCustomerKeys()) {
		return token.Account{Meta: overrides(own.Meta, holder)}
	}
	a := token.Account{Token: holder.Token, Tree: holder.Tree, Meta: map[string]string{}}
	for _, meta := range []map[string]string{own.Meta, holder.Meta} {
		for key := range meta {
			if own.Meta[key] != holder.Meta[key] {
				a.Meta[key] = holder.Meta[key]
			}
		}
	}
	return a
}

// overrides returns the metadata of the creator's account that replaces the values in own, for a
// token that rate limits count on its own. One customer thus cannot issue a key in the name of
// another. An account from a login passes on only the metadata keys that the new token has too: its
// other metadata describes the person who issues the key, and would enlarge every key.
func overrides(own map[string]string, holder request.RateAccount) map[string]string {
	replaced := map[string]string{}
	for key, value := range holder.Meta {
		differs := value != "" && value != own[key]
		passesOn := own[key] != "" || !holder.FromLogin
		if differs && passesOn {
			replaced[key] = value
		}
	}
	return replaced
}
