package ticket_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// office has the offer fsmtest.ProdOffer, and the logins of amy, who asks, and of bob, who approves.
type office struct {
	*fsmtest.Fixture
	auth     mount.Mount
	amy, bob *token.Record
}

func newOffice(t *testing.T) *office {
	o := new(office)
	o.Fixture, o.auth = fsmtest.NewIdentityFixture(t)
	o.MustApply(&ticket.PutOffer{Offer: fsmtest.ProdOffer})
	o.amy = o.logIn("amy", nil)
	o.bob = o.logIn("bob", nil)
	return o
}

func (o *office) logIn(user string, change func(*token.Record)) *token.Record {
	o.Helper()
	c := o.PersonLogin(o.auth, user)
	if change != nil {
		change(&c.Transact.Login.Token)
	}
	return o.MustApply(c).Token
}

func (o *office) ask() token.Accessor {
	o.Helper()
	return o.MustApply(o.RequestAccess(o.amy.Hash, fsmtest.ProdOffer)).Token.Accessor
}

func (o *office) approve(login *token.Record, request token.Accessor) token.Accessor {
	o.Helper()
	return o.MustApply(o.ApproveAccess(login.Hash, request)).Token.Accessor
}

func (o *office) requireApprovals(n int) ticket.Offer {
	offer := fsmtest.ProdOffer
	offer.Approvals = n
	o.MustApply(&ticket.PutOffer{Offer: offer, Replaces: fsmtest.ProdOffer.Version()})
	return offer
}

func (o *office) merge(from, to *token.Record) {
	o.Helper()
	kept, _ := o.M.Identities().OfToken(to.Login.Entity)
	merge := identity.Merge{To: kept.ID, From: []identity.ID{entityOf(from)}}
	for alias := range kept.Aliases.All {
		merge.Keep = append(merge.Keep, alias.ID)
	}
	o.MustApply(&entity.MergeEntities{Merge: merge})
}

func entityOf(login *token.Record) identity.ID {
	id, _ := identity.ParseID(login.Login.Entity)
	return id
}

func (o *office) contain(login *token.Record) {
	o.MustApply(&incident.PutIncident{Name: "i", Source: token.Source{Owners: []string{login.Login.Entity}, Since: o.At}})
}

func (o *office) lock(filter string) {
	o.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: filter, Dialect: o.M.FilterDialect()}})
}

// liveTokens returns the live tokens that match.
func (o *office) liveTokens(match func(*token.Record) bool) (found []token.Accessor) {
	for _, a := range o.M.Freeze().Accessors(o.At) {
		if rec, _ := o.M.LookupAccessor(a, o.At); match(&rec) {
			found = append(found, a)
		}
	}
	return found
}

func TestCollectedTokenHasTheOfferAndTheRestrictionsOfItsLogin(t *testing.T) {
	o := newOffice(t)
	o.amy = o.logIn("amy", func(r *token.Record) {
		r.BoundCIDRs = []string{"10.0.0.0/8"}
		r.Constraints = token.Constraints{Binding: token.NewBinding(nil, nil)}.Pack()
		r.Meta = map[string]string{"username": "amy"}
	})
	request := o.ask()
	approval := o.approve(o.bob, request)
	o.At = o.At.Add(time.Minute)
	collect := o.CollectAccess(o.amy.Hash, request, approval)
	got := *o.MustApply(collect).Token
	const ttl = 10 * time.Minute
	want := token.Record{
		Hash: collect.Hash, Accessor: collect.Accessor, Parent: o.amy.Hash, Type: token.Service, Settled: true,
		Path: "sys/grove/access/request/prod", Policies: []string{"default", "prod"}, Meta: o.amy.Meta,
		BoundCIDRs: o.amy.BoundCIDRs, Constraints: o.amy.Constraints,
		Created: o.At, Deadline: o.At.Add(ttl), TTL: ttl, ExplicitMax: ttl, LeaseTTL: ttl,
		Login:  token.Login{Entity: o.amy.Login.Entity, Proof: o.amy.Login.Proof, Origin: got.Login.Origin},
		Limits: token.Limits{Generations: 1, LoginPolicies: []string{"default"}}.Pack(),
	}
	if !reflect.DeepEqual(got, want) || !got.IsCollected() {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if approvers := got.Approvers(); !slices.Equal(approvers, []string{o.bob.Login.Entity}) {
		t.Errorf("got the approvers %q, want bob", approvers)
	}
	o.SnapshotAndRestore()
	if left := o.liveTokens((*token.Record).IsTicket); len(left) > 0 {
		t.Errorf("the tickets %q live, want them spent", left)
	}
	o.WantRefused(core.NotFound, "no such access request", o.CollectAccess(o.amy.Hash, request, approval))

	caller := o.As(got.Hash)
	o.WantRefused(core.Invalid, "renewable", &core.RenewToken{Caller: caller, Target: core.Target{Token: got.Hash}})
	o.WantRefused(core.Invalid, "max_depth", o.CreateCommand(got.Hash, nil))
	o.WantRefused(core.Forbidden, "may not change offers",
		&ticket.PutOffer{Caller: caller, Offer: fsmtest.ProdOffer, Replaces: fsmtest.ProdOffer.Version()})
	o.WantRefused(core.Forbidden, "may not change offers", &ticket.DeleteOffer{Caller: caller, Name: "prod"})
	o.WantRefused(core.Forbidden, "own login", o.RequestAccess(got.Hash, fsmtest.ProdOffer))
}

func TestTicketHasNoRights(t *testing.T) {
	o := newOffice(t)
	ask := o.RequestAccess(o.amy.Hash, fsmtest.ProdOffer)
	request := o.MustApply(ask).Token
	approval := o.MustApply(o.ApproveAccess(o.bob.Hash, ask.ID)).Token
	o.WantAlive(false, ask.Key)
	for rec, owner := range map[*token.Record]*token.Record{request: o.amy, approval: o.bob} {
		if !rec.IsTicket() || rec.Login.Entity != "" || rec.Login.Owner() != owner.Login.Entity {
			t.Errorf("got %+v, want a ticket that counts for %s without having that entity", rec, owner.Login.Entity)
		}
		o.WantRefused(core.Invalid, "renewable", &core.RenewToken{Target: core.Target{Accessor: rec.Accessor}})
		o.WantRefused(core.Invalid, "ticket cannot be rotated", o.Rotation(rec.Hash, token.Hash{0xee}))
	}
	o.WantRefused(core.NotFound, "ticket is unknown", &ticket.RedeemTicket{Key: ask.Key, Purpose: "request"})
}

func TestOnlyAnOwnLoginAsksOrApproves(t *testing.T) {
	withProof := func(p token.Proof) func(*token.Record) {
		return func(r *token.Record) { r.Login.Proof = p.Pack() }
	}
	for name, makeToken := range map[string]func(o *office) token.Hash{
		"the root token": func(o *office) token.Hash { return o.Root },
		"a child":        func(o *office) token.Hash { return o.CreateToken(o.bob.Hash, nil) },
		"an orphaned child": func(o *office) token.Hash {
			child := o.CreateToken(o.bob.Hash, nil)
			o.MustApply(&core.RevokeOrphan{Target: core.Target{Token: o.bob.Hash}})
			return child
		},
		"a role's token with the entity": func(o *office) token.Hash {
			return o.CreateToken(o.Root, func(r *token.Record) { r.Role, r.Login.Entity = "r", o.bob.Login.Entity })
		},
		"a login that another token has rotated": func(o *office) token.Hash {
			o.MustApply(o.Rotation(o.bob.Hash, token.Hash{0xee}))
			return o.bob.Hash
		},
		"the login of a program": func(o *office) token.Hash {
			return o.logIn("ci", withProof(token.Proof{Mount: o.auth.Accessor})).Hash
		},
		"a login with a shared alias": func(o *office) token.Hash {
			return o.logIn("ci", withProof(token.Proof{Mount: o.auth.Accessor, Account: "ci", Pinned: true})).Hash
		},
		"a login with limited uses": func(o *office) token.Hash {
			return o.logIn("bob", func(r *token.Record) { r.NumUses = 9 }).Hash
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			request, h := o.ask(), makeToken(o)
			o.WantRefused(core.Forbidden, "this needs a", o.RequestAccess(h, fsmtest.ProdOffer))
			o.WantRefused(core.Forbidden, "this needs a", o.ApproveAccess(h, request))
			o.WantRefused(core.Forbidden, "this needs a",
				&ticket.IssueTicket{Caller: o.As(h), Key: token.Hash{0xed}, ID: "code", Purpose: "code", TTL: time.Minute})
			if ticket.CheckOwnLogin(o.M, namespace.Root, h, o.At) == nil {
				t.Error("CheckOwnLogin accepts the token")
			}
		})
	}
}

func TestNobodyApprovesTheirOwnRequest(t *testing.T) {
	for name, approver := range map[string]func(o *office) *token.Record{
		"the same login": func(o *office) *token.Record { return o.amy },
		"a second login": func(o *office) *token.Record { return o.logIn("amy", nil) },
		"a merged entity": func(o *office) *token.Record {
			o.merge(o.amy, o.bob)
			return o.bob
		},
		"a second name of the account": func(o *office) *token.Record {
			return o.logIn("amy@example.com", func(r *token.Record) { r.Login.Proof = o.amy.Login.Proof })
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			request := o.ask()
			o.WantRefused(core.Forbidden, "nobody approves their own", o.ApproveAccess(approver(o).Hash, request))
		})
	}
}

func TestCollectionRechecksEveryParty(t *testing.T) {
	const notApproved, gone = "and has 0", "no such access request"
	for name, tc := range map[string]struct {
		change func(o *office, request, approval token.Accessor)
		code   core.Code
		text   string
	}{
		"the approver is merged with the requester": {
			func(o *office, _, _ token.Accessor) { o.merge(o.bob, o.amy) }, core.Forbidden, notApproved,
		},
		"the approver is disabled": {
			func(o *office, _, _ token.Accessor) { o.SetDisabled(entityOf(o.bob), true) }, core.Forbidden, notApproved,
		},
		"the approver's login is locked": {
			func(o *office, _, _ token.Accessor) { o.lock(`path == "` + o.bob.Path + `"`) }, core.Forbidden, notApproved,
		},
		"the approver has an incident": {
			func(o *office, _, _ token.Accessor) { o.contain(o.bob) }, core.Forbidden, notApproved,
		},
		"the approver's login is revoked": {
			func(o *office, _, _ token.Accessor) {
				o.MustApply(&core.RevokeToken{Target: core.Target{Token: o.bob.Hash}})
			},
			core.Forbidden, notApproved,
		},
		"the approval is revoked": {
			func(o *office, _, a token.Accessor) { o.MustApply(&core.RevokeToken{Target: core.Target{Accessor: a}}) },
			core.Forbidden, notApproved,
		},
		"the request is locked": {
			func(o *office, _, _ token.Accessor) { o.lock(`path == "sys/grove/ticket/request"`) }, core.Forbidden, "suspends",
		},
		"the request is revoked without its approval": {
			func(o *office, r, _ token.Accessor) {
				o.MustApply(&core.RevokeOrphan{Target: core.Target{Accessor: r}})
			},
			core.NotFound, gone,
		},
		"the request is denied": {
			func(o *office, r, _ token.Accessor) {
				o.MustApply(&ticket.DenyAccess{Caller: o.As(o.bob.Hash), Request: r, Offer: "prod"})
			}, core.NotFound, gone,
		},
		"the offer is changed": {func(o *office, _, _ token.Accessor) { o.requireApprovals(2) }, core.NotFound, gone},
		"an offered policy is written": {
			func(o *office, _, _ token.Accessor) {
				o.MustApply(&core.PutPolicy{Policy: policy.Policy{Name: "prod", Text: "more"}})
			},
			core.NotFound, gone,
		},
		"the offer is changed back": {func(o *office, _, _ token.Accessor) {
			changed := o.requireApprovals(2)
			o.MustApply(&ticket.PutOffer{Offer: fsmtest.ProdOffer, Replaces: changed.Version()})
		}, core.NotFound, gone},
		"the offer is deleted and written again": {func(o *office, _, _ token.Accessor) {
			o.MustApply(&ticket.DeleteOffer{Name: fsmtest.ProdOffer.Name})
			o.MustApply(&ticket.PutOffer{Offer: fsmtest.ProdOffer})
		}, core.NotFound, gone},
		"the offer is deleted": {
			func(o *office, _, _ token.Accessor) { o.MustApply(&ticket.DeleteOffer{Name: "prod"}) }, core.NotFound, gone,
		},
		"another login of the requester collects": {
			func(o *office, _, _ token.Accessor) { o.amy = o.logIn("amy", nil) }, core.Forbidden, "only the login",
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			request := o.ask()
			approval := o.approve(o.bob, request)
			tc.change(o, request, approval)
			o.WantRefused(tc.code, tc.text, o.CollectAccess(o.amy.Hash, request, approval))
		})
	}
}

// A replica that restores a snapshot derives the covered tokens anew. The others must arrive at the same ones.
func TestLockOfATreeCoversALaterApproval(t *testing.T) {
	for name, lock := range map[string]func(o *office) core.Command{
		"an administrator's lock": func(o *office) core.Command {
			filter := `path == "` + o.amy.Path + `"`
			return &core.PutLock{Lock: core.Lock{Name: "l", Filter: filter, Dialect: o.M.FilterDialect(), Descendants: true}}
		},
		"a holder's lock": func(o *office) core.Command {
			otherLogin := o.logIn("amy", nil)
			return &holder.LockOwn{Caller: o.As(otherLogin.Hash), Entity: true, Targets: []token.Accessor{o.amy.Accessor}, Name: "l"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			request := o.ask()
			o.MustApply(lock(o))
			approval := o.MustApply(o.ApproveAccess(o.bob.Hash, request)).Token
			isLocked := func() bool { return new(o.M.Tokens.Status(approval.Hash, o.At)).Locked() }
			applied := isLocked()
			o.SnapshotAndRestore()
			if restored := isLocked(); !applied || !restored {
				t.Errorf("the approval is locked: got %v, and %v after a snapshot, want true for both", applied, restored)
			}
		})
	}
}

func TestCollectionIsStaleAfterAChangeOfTheApproversRights(t *testing.T) {
	o := newOffice(t)
	o.bob = o.logIn("bob", func(r *token.Record) { r.Policies = []string{"approvers"} })
	request := o.ask()
	approval := o.approve(o.bob, request)
	for _, change := range []core.Command{
		&core.PutPolicy{Policy: policy.Policy{Name: "approvers"}},
		&entity.PutEntity{Change: identity.EntityChange{ID: entityOf(o.bob), Policies: &[]string{"denies"}}},
	} {
		collect := o.CollectAccess(o.amy.Hash, request, approval)
		o.MustApply(change)
		o.WantStale(collect)
	}
	collect := o.CollectAccess(o.amy.Hash, request, approval)
	o.MustApply(&core.PutPolicy{Policy: policy.Policy{Name: "unrelated"}})
	o.MustApply(&ticket.PutOffer{Offer: fsmtest.ProdOffer, Replaces: fsmtest.ProdOffer.Version()})
	o.MustApply(collect)
}

func TestLoginWithoutAnAccountLearnsWhatToConfigure(t *testing.T) {
	o := newOffice(t)
	login := o.logIn("cat", func(r *token.Record) { r.Login.Proof = token.Proof{Mount: o.auth.Accessor}.Pack() })
	o.WantRefused(core.Forbidden, "binddn", o.RequestAccess(login.Hash, fsmtest.ProdOffer))
	o.WantRefused(core.Forbidden, "binddn", o.ApproveAccess(login.Hash, o.ask()))
}

func TestTwoApprovalsNeedTwoPeople(t *testing.T) {
	o := newOffice(t)
	request := o.MustApply(o.RequestAccess(o.amy.Hash, o.requireApprovals(2))).Token.Accessor
	first := o.approve(o.bob, request)
	o.WantRefused(core.Invalid, "already approved", o.ApproveAccess(o.logIn("bob", nil).Hash, request))
	o.WantRefused(core.Forbidden, "and has 1", o.CollectAccess(o.amy.Hash, request, first, first))
	cat := o.logIn("cat", nil)
	second := o.approve(cat, request)
	o.merge(cat, o.bob)
	o.WantRefused(core.Forbidden, "and has 1", o.CollectAccess(o.amy.Hash, request, first, second))
	dan := o.logIn("dan", nil)
	collected := o.MustApply(o.CollectAccess(o.amy.Hash, request, first, o.approve(dan, request))).Token

	for _, party := range []*token.Record{o.amy, o.bob, dan, o.logIn("eve", nil)} {
		incidents := &fsmtest.Fixture{T: t, M: o.Clone(), At: o.At, Index: o.Index}
		(&office{Fixture: incidents}).contain(party)
		want := !strings.HasSuffix(party.Path, "eve")
		if got := new(incidents.M.Tokens.Status(collected.Hash, o.At)).Contained(); got != want {
			t.Errorf("an incident of %s contains the token: %v, want %v", party.Path, got, want)
		}
	}
}

func TestApprovalIsForOneOfferAndOneRequest(t *testing.T) {
	o := newOffice(t)
	request, other := o.ask(), o.ask()
	approve := o.ApproveAccess(o.bob.Hash, request)
	approve.Offer = "staging"
	o.WantRefused(core.NotFound, "no such access request", approve)
	o.WantRefused(core.NotFound, "no such access request",
		&ticket.DenyAccess{Caller: o.As(o.bob.Hash), Request: request, Offer: "staging"})
	o.WantRefused(core.Forbidden, "and has 0", o.CollectAccess(o.amy.Hash, request, o.approve(o.bob, other)))
}

func TestInvalidOffersAndRequests(t *testing.T) {
	o := newOffice(t)
	for text, change := range map[string]func(*ticket.Offer){
		"without slashes":   func(f *ticket.Offer) { f.Name = "a/b" },
		"never has root":    func(f *ticket.Offer) { f.Policies = []string{"a", policy.Root} },
		"at least one":      func(f *ticket.Offer) { f.Policies = nil },
		"sorted":            func(f *ticket.Offer) { f.Policies = []string{"b", "a"} },
		"between 1s":        func(f *ticket.Offer) { f.MaxTTL = 0 },
		"requires 1 to 2":   func(f *ticket.Offer) { f.Approvals = 3 },
		"1 to 2 approvals":  func(f *ticket.Offer) { f.Approvals = 0 },
		"has 1 to 128 byte": func(f *ticket.Offer) { f.Name = "" },
	} {
		offer := fsmtest.ProdOffer
		offer.Name = "new"
		change(&offer)
		o.WantRefused(core.Invalid, text, &ticket.PutOffer{Offer: offer})
	}
	for text, change := range map[string]func(*ticket.RequestAccess){
		"a request needs one": func(c *ticket.RequestAccess) { c.Reason = "" },
		"at most 512 bytes":   func(c *ticket.RequestAccess) { c.Reason = strings.Repeat("x", 513) },
		"and 1h0m0s, not 2h":  func(c *ticket.RequestAccess) { c.TTL = 2 * time.Hour },
	} {
		c := o.RequestAccess(o.amy.Hash, fsmtest.ProdOffer)
		change(c)
		o.WantRefused(core.Invalid, text, c)
	}
	o.WantStale(&ticket.PutOffer{Offer: fsmtest.ProdOffer})
	o.requireApprovals(2)
	o.WantStale(o.RequestAccess(o.amy.Hash, fsmtest.ProdOffer))
}

func TestEntityHasAtMostEightPendingRequests(t *testing.T) {
	o := newOffice(t)
	for range ticket.MaxRequests {
		o.ask()
	}
	o.WantRefused(core.Invalid, "8 pending", o.RequestAccess(o.logIn("amy", nil).Hash, fsmtest.ProdOffer))
	o.merge(o.amy, o.bob)
	o.WantRefused(core.Invalid, "8 pending", o.RequestAccess(o.bob.Hash, fsmtest.ProdOffer))
	last := o.MustApply(o.RequestAccess(o.bob.Hash, o.requireApprovals(2))).Token.Accessor
	if got := o.liveTokens((*token.Record).IsTicket); !slices.Equal(got, []token.Accessor{last}) {
		t.Errorf("got the tickets %q, want the void ones ended", got)
	}
}

func TestPagesAndNoticesHaveEachPendingRequestOnce(t *testing.T) {
	o := newOffice(t)
	want := []token.Accessor{o.ask(), o.ask(), o.MustApply(o.RequestAccess(o.bob.Hash, fsmtest.ProdOffer)).Token.Accessor}
	o.MustApply(&ticket.DenyAccess{Caller: o.As(o.amy.Hash), Request: o.ask(), Offer: "prod"})
	if e := o.M.Events()[0]; e.Type != ticket.EventAccessDenied || e.Cause != "withdrawn" || e.Detail.Offer != "prod" {
		t.Errorf("got the event %+v, want a withdrawal", e)
	}
	var listed, announced []token.Accessor
	for after, more := "", true; more; more = after != "" {
		var page []ticket.AccessRequest
		page, after = ticket.Requests(o.M, namespace.Root, after, 2, o.At)
		for _, r := range page {
			listed = append(listed, r.ID)
		}
	}
	o.MustApply(&notice.PutNotice{Notice: notice.Notice{
		Name: "n", Certificates: notice.NoticeCertificates{Subject: notice.NoticeOfRequests},
	}})
	for range 2 {
		n, _ := notice.Of(o.M).Get("n")
		due, _ := notice.DueExpiries(o.M.Freeze(), &n, o.At)
		o.MustApply(&notice.RecordNotices{Name: "n", Sent: due})
		for _, e := range due {
			announced = append(announced, e.Accessor)
		}
	}
	for _, list := range [][]token.Accessor{want, listed, announced} {
		slices.Sort(list)
	}
	if !slices.Equal(listed, want) || !slices.Equal(announced, want) {
		t.Errorf("listed %q and announced %q, want %q", listed, announced, want)
	}
}

func TestPartiesBelongToTheNamespaceOfTheOffer(t *testing.T) {
	o, team := newOffice(t), fsmtest.NamespaceID(1)
	o.MustApply(fsmtest.NewNamespace(1))
	before := o.M.Namespaces.Usage(team).Memory
	o.MustApply(o.InNamespace(team, &ticket.PutOffer{Offer: fsmtest.ProdOffer}))
	if after := o.M.Namespaces.Usage(team).Memory; after <= before {
		t.Errorf("the namespace uses %d bytes with the offer, and %d without", after, before)
	}
	o.WantRefused(core.Forbidden, "namespace itself", o.InNamespace(team, o.RequestAccess(o.amy.Hash, fsmtest.ProdOffer)))
	o.WantRefused(core.NotFound, "no such access request", o.InNamespace(team, o.ApproveAccess(o.bob.Hash, o.ask())))
	o.MustApply(&core.DeleteNamespace{ID: team})
	for o.M.ReclaimPending() {
		o.MustApply(&core.Tick{})
	}
	if got := ticket.OffersOf(o.M).Names(namespace.All); !slices.Equal(got, []string{"prod"}) {
		t.Errorf("got the offers %q, want only that of the root namespace", got)
	}
}

// Each way goes back from the end of an approval to the moment after one of its steps.
func TestApprovalYieldsOneTokenWithEveryWayBack(t *testing.T) {
	type way func(o *office) (goBack func())
	for name, mark := range map[string]way{
		"snapshot": func(o *office) func() {
			past := o.Clone()
			return func() { o.Restore(past, 10) }
		},
		"moment": func(o *office) func() {
			rw := o.MarkMoment(restore.RewindConfig{})
			return func() { o.Rewind(rw) }
		},
		"promotion": func(o *office) func() {
			o.MustApply(&site.PutArchive{Config: fsmtest.FolderArchive})
			past := o.Clone()
			return func() {
				site.MergePromoted(past, o.M, site.Succession{})
				o.M = past
			}
		},
	} {
		for moment := range 3 {
			for present := moment; present < 3; present++ {
				t.Run(name, func(t *testing.T) {
					o := newOffice(t)
					ask := o.RequestAccess(o.amy.Hash, fsmtest.ProdOffer)
					approve := o.ApproveAccess(o.bob.Hash, ask.ID)
					var goBack func()
					for i, step := range []core.Command{ask, approve, o.CollectAccess(o.amy.Hash, ask.ID, approve.ID)}[:present+1] {
						o.MustApply(step)
						if i == moment {
							goBack = mark(o)
						}
					}
					goBack()
					o.WantRefused(core.NotFound, "no such access request", o.ApproveAccess(o.bob.Hash, ask.ID))
					o.WantRefused(core.NotFound, "no such access request", o.CollectAccess(o.amy.Hash, ask.ID, approve.ID))
					tickets, collected := o.liveTokens((*token.Record).IsTicket), o.liveTokens((*token.Record).IsCollected)
					if want := moment / 2; len(tickets) > 0 || len(collected) != want {
						t.Errorf("from step %d to %d: got the tickets %q and the tokens %q, want none and %d",
							present, moment, tickets, collected, want)
					}
				})
			}
		}
	}
}

func TestRestoreNamesTheOffersThatChange(t *testing.T) {
	o := newOffice(t)
	past := o.Clone()
	o.requireApprovals(2)
	fsmtest.WantChanges(t, o.Restore(past, 10), "offer "+string(core.RestoreReverts)+" prod")
}

func TestBearerRedeemsATicketOnce(t *testing.T) {
	o := newOffice(t)
	key := token.Hash{0xee}
	issue := &ticket.IssueTicket{Caller: o.As(o.amy.Hash), Key: key, ID: "code", Purpose: "approval", TTL: time.Minute}
	o.WantRefused(core.Invalid, "needs a purpose", issue)
	issue.Purpose, issue.Payload = "code", []byte("client")
	o.MustApply(issue)
	o.WantAlive(false, key)
	o.SnapshotAndRestore()
	if payload, login, ok := ticket.Find(o.M, "code", key, o.At); !ok || string(payload) != "client" || login.Hash != o.amy.Hash {
		t.Errorf("got %q of %s, %v; want the payload and amy's login", payload, login.Accessor, ok)
	}
	if _, _, ok := ticket.Find(o.M, "code", key, o.At.Add(time.Minute)); ok {
		t.Error("the ticket outlives its minute")
	}
	narrowed := token.Constraints{Audience: []string{"app"}, Scope: []string{"default"}}.Pack()
	redeem := func(purpose string, policies ...string) *ticket.RedeemTicket {
		create := o.CreateCommand(token.Hash{}, func(r *token.Record) { r.Policies, r.Constraints = policies, narrowed })
		return &ticket.RedeemTicket{Key: key, Purpose: purpose, Epoch: o.M.Epoch(), Token: create.Token}
	}
	o.WantRefused(core.NotFound, "ticket is unknown", redeem("other", "default"))
	o.WantRefused(core.Invalid, "subset", redeem("code", "prod"))
	outdated := redeem("code", "default")
	o.SetDisabled(entityOf(o.amy), true)
	o.WantRefused(core.NotFound, "suspended", outdated)
	o.SetDisabled(entityOf(o.amy), false)
	o.WantStale(outdated)
	child := o.MustApply(redeem("code", "default")).Token
	if child.Parent != o.amy.Hash || child.Login.Entity != o.amy.Login.Entity || child.Constraints != narrowed {
		t.Errorf("got %+v, want a narrowed child of amy's login", child)
	}
	o.WantRefused(core.NotFound, "spent", redeem("code", "default"))
}
