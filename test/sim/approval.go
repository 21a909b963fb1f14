package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// approvalModel holds one offer, which is zero while it is deleted, and all tickets that were ever made.
type approvalModel struct {
	offer    fsm.Offer
	requests []*modelRequest
	codes    []modelTicket
}

type modelTicket struct {
	ticket, login *modelToken
	key           token.Hash
}

type modelRequest struct {
	modelTicket
	version   uint64
	rules     string // the text of offeredPolicy, when the request was made
	ttl       time.Duration
	approvals []modelTicket
}

const (
	offerName     = "prod"
	offeredPolicy = "b"
)

// approvalCommand mostly makes the next step of a request, because random steps would seldom reach its end.
func (g *generator) approvalCommand() fsm.Command {
	a, pending := &g.m.approvals, g.m.pendingRequests()
	methods, people := g.m.mounts.authPaths(), slices.DeleteFunc(slices.Clone(g.m.all), func(n *modelToken) bool {
		return !g.m.isOwnLogin(n)
	})
	g.count++
	key, id := hashOf(g.count), accessorOf(g.count)
	switch n := g.r.IntN(24); {
	case a.offer.Name == "" || n == 0:
		offer := fsm.Offer{Name: offerName, Policies: []string{offeredPolicy}, MaxTTL: time.Minute, Approvals: 1 + g.r.IntN(5)/4}
		return &fsm.PutOffer{Caller: g.caller(), Offer: offer, Replaces: a.offer.Version()}
	case n == 1 && g.r.IntN(3) == 0:
		return &fsm.DeleteOffer{Caller: g.caller(), Name: offerName}
	case len(people) < 3 && len(methods) > 0:
		return g.entityLogin(oneOf(g, methods))
	case n == 2:
		return &fsm.IssueTicket{Caller: g.someOf(people), Key: key, ID: id, Purpose: "code", TTL: time.Minute}
	case n == 3 && len(a.codes) > 0:
		return &fsm.RedeemTicket{Key: a.codes[len(a.codes)-1].key, Purpose: "code", Epoch: g.m.config.epoch, Token: token.Record{
			Hash: key, Accessor: id, Type: token.Service, Path: paths[0], TTL: time.Minute, Policies: []string{"default"},
		}}
	case len(pending) == 0 || n == 4:
		return &fsm.RequestAccess{
			Caller: g.someOf(people), Key: key, ID: id, Offer: offerName, Version: a.offer.Version(),
			Reason: "outage", TTL: g.seconds(1, 65),
		}
	case n < 7:
		return g.requestCommand(oneOf(g, a.requests), people, key, id) // it may be spent
	}
	return g.requestCommand(oneOf(g, pending), people, key, id)
}

// someOf picks one of the tokens as a caller, and sometimes any token.
func (g *generator) someOf(tokens []*modelToken) fsm.Caller {
	c := g.caller()
	if len(tokens) > 0 && g.r.IntN(8) != 0 {
		c.Token = oneOf(g, tokens).rec.Hash
	}
	return c
}

func (g *generator) requestCommand(r *modelRequest, people []*modelToken, key token.Hash, id token.Accessor) fsm.Command {
	request := r.ticket.rec.Accessor
	switch n := g.r.IntN(24); {
	case n == 0:
		return &fsm.DenyAccess{Caller: g.caller(), Request: request, Offer: offerName}
	case n == 1:
		return &fsm.RevokeOrphan{Caller: g.caller(), Target: fsm.Target{Accessor: oneOf(g, []*modelToken{r.ticket, r.login}).rec.Accessor}}
	case n < 8 || (n > 9 && len(r.approvals) < g.m.approvals.offer.Approvals):
		return &fsm.ApproveAccess{Caller: g.someOf(people), Request: request, Offer: offerName, Key: key, ID: id}
	}
	c := &fsm.CollectAccess{Caller: g.someOf([]*modelToken{r.login}), Request: request, Hash: key, Accessor: id}
	for _, a := range r.approvals[max(0, len(r.approvals)-g.m.approvals.offer.Approvals):] {
		c.Approvals = append(c.Approvals, a.ticket.rec.Accessor)
	}
	return c
}

// isOwnLogin reports whether n, which may be nil, is a person's own login.
func (m *model) isOwnLogin(n *modelToken) bool {
	if n == nil || !n.alive(m.at) || !n.rec.FromLogin() || n.rec.Login.Proof.Unpack().Account == "" || n.makers != nil {
		return false
	}
	e := m.identities.entityOf(n.rec.Login.Entity)
	return e != nil && !e.deleted
}

func (m *model) samePerson(a, b *modelToken) bool {
	sameAccount := a.rec.Login.Proof.Unpack().Account == b.rec.Login.Proof.Unpack().Account
	return sameAccount || m.identities.sameEntity(a.rec.Login.Entity, b.rec.Login.Entity)
}

func (m *model) ticketLives(t modelTicket) bool {
	return t.ticket.alive(m.at) && t.ticket.parent != nil && t.login.alive(m.at)
}

func (m *model) ticketSuspended(t modelTicket) bool {
	return m.suspended(&fsm.Tick{}, t.ticket) || m.suspended(&fsm.Tick{}, t.login)
}

func (m *model) pendingRequests() []*modelRequest {
	return slices.DeleteFunc(slices.Clone(m.approvals.requests), func(r *modelRequest) bool {
		isChanged := r.version != m.approvals.offer.Version() || r.rules != m.config.policy[offeredPolicy].text
		return !m.ticketLives(r.modelTicket) || !m.isOwnLogin(r.login) || isChanged
	})
}

func (m *model) pendingRequest(id token.Accessor) *modelRequest {
	for _, r := range m.pendingRequests() {
		if r.ticket.rec.Accessor == id {
			return r
		}
	}
	return nil
}

// countedApprovals returns the working approvals of different people other than the requester.
func (m *model) countedApprovals(r *modelRequest) (counted []modelTicket) {
	for _, a := range r.approvals {
		works := m.ticketLives(a) && m.isOwnLogin(a.login) && !m.ticketSuspended(a)
		if works && !m.samePerson(a.login, r.login) && !m.hasApproved(counted, a.login) {
			counted = append(counted, a)
		}
	}
	return counted
}

func (m *model) hasApproved(approvals []modelTicket, login *modelToken) bool {
	return slices.ContainsFunc(approvals, func(a modelTicket) bool { return m.samePerson(a.login, login) })
}

// namedApprovals returns the counted approvals that c names.
func (m *model) namedApprovals(c *fsm.CollectAccess) []modelTicket {
	r := m.pendingRequest(c.Request)
	if r == nil {
		return nil
	}
	return slices.DeleteFunc(m.countedApprovals(r), func(a modelTicket) bool {
		return !slices.Contains(c.Approvals, a.ticket.rec.Accessor)
	})
}

// approverChanged reports whether the rights of an approver that c relies on have changed since epoch.
func (m *model) approverChanged(c fsm.Command, epoch uint64) bool {
	collect, ok := c.(*fsm.CollectAccess)
	return ok && slices.ContainsFunc(m.namedApprovals(collect), func(a modelTicket) bool {
		return m.config.anyChanged(a.login.rec.Policies, epoch) || m.entityChanged(a.login, epoch)
	})
}

func (m *model) applyApproval(c fsm.Command, caller *modelToken) (fsm.Code, *token.Record) {
	if m.stage != raised {
		return fsm.Invalid, nil
	}
	switch c := c.(type) {
	case *fsm.PutOffer:
		return m.putOffer(c.Offer, caller), nil
	case *fsm.DeleteOffer:
		return m.putOffer(fsm.Offer{}, caller), nil
	case *fsm.RequestAccess:
		return m.requestAccess(c, caller), nil
	case *fsm.ApproveAccess:
		return m.approveAccess(c, caller), nil
	case *fsm.CollectAccess:
		return m.collectAccess(c, caller)
	case *fsm.DenyAccess:
		r := m.pendingRequest(c.Request)
		if r == nil {
			return fsm.NotFound, nil
		}
		r.ticket.revoked = true
	case *fsm.IssueTicket:
		if !m.isOwnLogin(caller) {
			return fsm.Forbidden, nil
		}
		t, code := m.issueTicket(token.Record{Hash: c.Key, Accessor: c.ID, Path: c.Purpose, TTL: c.TTL}, caller, caller)
		if code == 0 {
			m.approvals.codes = append(m.approvals.codes, t)
		}
		return code, nil
	case *fsm.RedeemTicket:
		return m.redeemTicket(c)
	}
	return 0, nil
}

func (m *model) putOffer(offer fsm.Offer, caller *modelToken) fsm.Code {
	if caller != nil && strings.HasPrefix(caller.rec.Path, fsm.RequestPath) {
		return fsm.Forbidden
	}
	if offer.Version() != m.approvals.offer.Version() {
		for _, r := range m.approvals.requests {
			r.ticket.revoked = true
		}
	}
	m.approvals.offer = offer
	return 0
}

// issueTicket adds a ticket. rec has its key, its ID, its purpose as the path, and its TTL.
func (m *model) issueTicket(rec token.Record, login, parent *modelToken) (modelTicket, fsm.Code) {
	key := rec.Hash
	rec.Hash, rec.Path = key.OfTicket(), token.TicketPath+rec.Path
	rec.Login = token.Login{Creators: strings.TrimSpace(login.rec.Login.Entity + " " + parent.rec.Login.Creators), Bound: true}
	n, code := m.addFixedChild(rec, parent, login)
	return modelTicket{n, login, key}, code
}

// addFixedChild adds a token that cannot be renewed.
func (m *model) addFixedChild(rec token.Record, parent, maker *modelToken) (*modelToken, fsm.Code) {
	rec.Type, rec.Parent, rec.Settled = token.Service, parent.rec.Hash, true
	rec.Created, rec.Deadline, rec.ExplicitMax, rec.LeaseTTL = m.at, m.at.Add(rec.TTL), rec.TTL, rec.TTL
	if m.quotaRefusesToken(&rec) {
		return nil, fsm.TooMany
	}
	n := &modelToken{rec: rec, parent: parent}
	m.noteMaker(n, maker)
	m.noteMaker(n, parent)
	m.add(n)
	return n, 0
}

func (m *model) requestAccess(c *fsm.RequestAccess, caller *modelToken) fsm.Code {
	if !m.isOwnLogin(caller) {
		return fsm.Forbidden
	}
	ofOthers := func(r *modelRequest) bool {
		return !m.identities.sameEntity(r.login.rec.Login.Entity, caller.rec.Login.Entity)
	}
	pending := slices.DeleteFunc(m.pendingRequests(), ofOthers)
	if c.TTL > m.approvals.offer.MaxTTL || len(pending) >= fsm.MaxRequests {
		return fsm.Invalid
	}
	t, code := m.issueTicket(token.Record{Hash: c.Key, Accessor: c.ID, Path: "request", TTL: fsm.RequestLifetime}, caller, caller)
	if code != 0 {
		return code
	}
	for _, r := range m.approvals.requests {
		if !ofOthers(r) && !slices.Contains(pending, r) {
			r.ticket.revoked = true
		}
	}
	m.approvals.requests = append(m.approvals.requests, &modelRequest{
		modelTicket: t, version: c.Version, rules: m.config.policy[offeredPolicy].text, ttl: c.TTL,
	})
	return 0
}

func (m *model) approveAccess(c *fsm.ApproveAccess, caller *modelToken) fsm.Code {
	r := m.pendingRequest(c.Request)
	switch {
	case r == nil:
		return fsm.NotFound
	case !m.isOwnLogin(caller) || m.samePerson(caller, r.login):
		return fsm.Forbidden
	}
	counted := m.countedApprovals(r)
	if m.hasApproved(counted, caller) || len(counted) >= fsm.MaxApprovals {
		return fsm.Invalid
	}
	rec := token.Record{Hash: c.Key, Accessor: c.ID, Path: "approval", TTL: r.ticket.rec.Deadline.Sub(m.at)}
	t, code := m.issueTicket(rec, caller, r.ticket)
	if code != 0 {
		return code
	}
	for _, a := range r.approvals {
		a.ticket.revoked = a.ticket.revoked || !slices.Contains(counted, a)
	}
	r.approvals = append(counted, t)
	return 0
}

func (m *model) collectAccess(c *fsm.CollectAccess, caller *modelToken) (fsm.Code, *token.Record) {
	r, approvals := m.pendingRequest(c.Request), m.namedApprovals(c)
	switch {
	case r == nil:
		return fsm.NotFound, nil
	case r.login != caller || m.ticketSuspended(r.modelTicket) || len(approvals) != m.approvals.offer.Approvals:
		return fsm.Forbidden, nil
	}
	login := &caller.rec
	n, code := m.addFixedChild(token.Record{
		Hash: c.Hash, Accessor: c.Accessor, Path: fsm.RequestPath + offerName, TTL: r.ttl,
		Policies: slices.Sorted(slices.Values(slices.Concat(login.Policies, m.approvals.offer.Policies))),
		Login:    token.Login{Entity: login.Login.Entity, Proof: login.Login.Proof},
		Limits:   token.Limits{Generations: 1, LoginPolicies: login.Policies}.Pack(),
	}, caller, caller)
	if code != 0 {
		return code, nil
	}
	for _, a := range approvals {
		m.noteMaker(n, a.ticket)
	}
	r.ticket.revoked = true
	return 0, &n.rec
}

func (m *model) redeemTicket(c *fsm.RedeemTicket) (fsm.Code, *token.Record) {
	t := m.approvals.codes[slices.IndexFunc(m.approvals.codes, func(t modelTicket) bool { return t.key == c.Key })]
	if !m.ticketLives(t) || m.ticketSuspended(t) {
		return fsm.NotFound, nil
	}
	create := &fsm.CreateToken{Token: c.Token}
	create.Token.Parent = t.login.rec.Hash
	code, rec := m.createWithEntity(create, t.login)
	t.ticket.revoked = code == 0
	return code, rec
}

// compareApprovals checks the pending requests, with the approvals that count.
func (m *model) compareApprovals(machine *fsm.Machine) error {
	var got, want []string
	listed, _ := machine.View().Root().Tickets().Requests("", len(m.all), m.at)
	for _, r := range listed {
		got = append(got, string(r.ID))
		for _, a := range r.Approvals {
			got = append(got, fmt.Sprint(r.ID, " by ", a.Login.Accessor))
		}
	}
	for _, r := range m.pendingRequests() {
		want = append(want, string(r.ticket.rec.Accessor))
		for _, a := range m.countedApprovals(r) {
			want = append(want, fmt.Sprint(r.ticket.rec.Accessor, " by ", a.login.rec.Accessor))
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		return fmt.Errorf("got the requests and approvals %q, want %q", got, want)
	}
	return nil
}
