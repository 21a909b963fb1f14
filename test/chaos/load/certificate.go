package load

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// listingTimeout is how long the audit waits for the certificates of ended tokens to enter their lists.
const listingTimeout = time.Minute

// authority is a mount that issues certificates with the roles plain and tied.
type authority struct {
	mount     string
	issuePath string // below the mount, without the role
	issueBody map[string]any
	// rotation makes a new issuer the default.
	rotation request
	// inspect returns the requests that succeed while the certificate in a response is good.
	inspect func(*body) (status []inquiry, list inquiry, err error)
}

// inquiry is a request for the status of a certificate.
type inquiry struct {
	source history.Source
	request
}

// certificate is an item of the topic history.Certificate or history.TiedCertificate.
type certificate struct {
	*item
	status []inquiry
	list   inquiry
	ended  bool
	// listLags is set while the revocation list may lack the certificate although its token has ended.
	listLags bool
}

// certificateRounds plays the rounds of one authority.
type certificateRounds struct {
	authority
	played, rotations int
	issued            []*certificate
}

// play issues a certificate and asks all nodes for its status, before and after its revocation.
func (cr *certificateRounds) play(c *client, ctx context.Context) func() {
	cr.played++
	issue := cr.issuePlain
	if cr.played%2 == 0 {
		issue = cr.issueTied
	}
	cert := issue(c, ctx)
	if cert == nil {
		return nil
	}
	cert.askAll()
	cr.issued = append(cr.issued, cert)
	return cert.askOne
}

// issuePlain returns a certificate that is revoked by its serial, or one that stays good.
func (cr *certificateRounds) issuePlain(c *client, ctx context.Context) *certificate {
	it := c.newItem(history.Certificate)
	cert, serial := cr.issue(ctx, it, c.cfg.Root, "plain")
	if cert != nil && c.rand.IntN(3) != 0 {
		cert.ended = it.insist(ctx, history.EndItem, cr.mount+"/revoke", map[string]any{"serial_number": serial})
	}
	return cert
}

// issueTied returns a certificate whose token is revoked, either directly or with its parent.
func (cr *certificateRounds) issueTied(c *client, ctx context.Context) *certificate {
	it := c.newItem(history.TiedCertificate)
	parent := it.derive(history.ManageItem, c.cfg.Root, "create", map[string]any{"policies": certificatePolicy})
	holder := it.derive(history.ManageItem, parent, "create", map[string]any{})
	var cert *certificate
	if holder != "" {
		cert, _ = cr.issue(ctx, it, holder, "tied")
	}
	if cert == nil {
		it.discard(parent)
		return nil
	}
	revoked := []string{parent, holder}[c.rand.IntN(2)]
	cert.ended = it.insist(ctx, history.EndItem, "auth/token/revoke", map[string]any{"token": revoked})
	if cert.ended && revoked == holder {
		cert.askOne() // before the parent ends, too
		it.discard(parent)
	}
	return cert
}

// issue asks all nodes for a certificate at once, at times during a rotation of the issuer. It returns
// one of them after it has asked for its status, or nil.
func (cr *certificateRounds) issue(ctx context.Context, it *item, token, role string) (*certificate, string) {
	var rotation sync.WaitGroup
	if cr.played > cr.rotations*cr.rotations { // ever more rarely, because a mount has few issuers
		cr.rotations++
		o, a := it.prepared(history.ManageItem, cr.rotation)
		node := it.anyNode()
		a.token, a.interpret = it.cfg.Root, keepSerial
		rotation.Go(func() { it.record(o, a, node) })
	}
	responses := it.try(history.IssueItem, request{
		method: "POST", path: cr.mount + cr.issuePath + role, token: token, body: cr.issueBody,
		interpret: func(r *response) {
			if keepSerial(r); r.outcome == history.Applied {
				_, _, err := cr.inspect(&r.body)
				r.failIfInvalid(err)
			}
		},
	})
	rotation.Wait()
	r := responses[it.anyNode()]
	if r.outcome != history.Applied {
		return nil, ""
	}
	status, list, _ := cr.inspect(&r.body) // interpret has checked it
	cert := &certificate{item: it, status: status, list: list, listLags: it.Topic == history.TiedCertificate}
	cert.askOne()
	task.Sleep(ctx, 2*itemPause)
	return cert, r.answer.Serial
}

func keepSerial(r *response) { r.answer.Serial = r.body.Data.SerialNumber }

// listIsCurrent reports whether the guarantees cover the revocation list. When one node has listed
// the certificate of an ended token, all nodes must.
func (c *certificate) listIsCurrent() bool {
	if c.listLags && c.ended {
		c.listLags = c.send(history.ManageItem, c.list.request).answer.Error != calledRevoked
	}
	return !c.listLags
}

// ask sends an inquiry to all nodes.
func (c *certificate) ask(q inquiry) {
	if q.source == history.StoredStatus {
		q.token = c.cfg.Root // an SSH mount needs one
	}
	c.onAllNodes(func() (history.Operation, request) {
		o, a := c.prepared(history.UseItem, q.request)
		o.Request.Source = q.source
		return o, a
	})
}

// askOne asks one random source.
func (c *certificate) askOne() {
	if c.rand.IntN(3) == 0 && c.listIsCurrent() {
		c.ask(c.list)
	} else {
		c.ask(c.status[c.rand.IntN(len(c.status))])
	}
}

// askAll asks every source.
func (c *certificate) askAll() {
	for _, q := range c.status {
		c.ask(q)
	}
	if c.listIsCurrent() {
		c.ask(c.list)
	}
}

// audit asks for each certificate once more. By the deadline, the lists must have all revocations.
func (cr *certificateRounds) audit(deadline time.Time) {
	for _, c := range cr.issued {
		for c.ended && !c.listIsCurrent() && time.Now().Before(deadline) {
			time.Sleep(retryPause)
		}
		c.listLags = c.listLags && !c.ended
		c.askAll()
	}
}
