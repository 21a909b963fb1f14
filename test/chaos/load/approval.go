package load

import (
	"context"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	staffMount, staffPassword = "auth/staff", "the password of the staff"
	offerName                 = "chaos"
	askPath, approvePath      = wire.RequestAccessPath + offerName, wire.ApproveAccessPath + offerName
)

// staffLogin returns the login of the user "requester" or "approver". Both may ask and approve.
func staffLogin(user string) request {
	return post(staffMount+"/login/"+user, map[string]any{"password": staffPassword})
}

// prepareApprovals writes an offer and logs its approver in, unless the servers are of a release without
// offers. Every backup of the run has that login.
func (l *Load) prepareApprovals(ctx context.Context) error {
	r, err := l.sendUntilAnswered(ctx, 0, request{method: "GET", path: wire.AccessRequestsPath, token: l.cfg.Root})
	if err != nil || r.answer.Status == http.StatusNotFound {
		return err
	}
	user := map[string]any{"password_hash": enginetest.CheapHash(staffPassword), "token_policies": "staff"}
	rules := fmt.Sprintf("path %q { capabilities = [\"update\"] }\npath %q { capabilities = [\"update\"] }",
		askPath, approvePath)
	login, err := l.prepare(ctx,
		post("sys/policies/acl/staff", map[string]any{"policy": rules}),
		post(wire.OffersPath+offerName, map[string]any{"policies": "chaos", "max_ttl": "1h"}),
		l.enableLogin(staffMount, "userpass"),
		post(staffMount+"/users/requester", user), post(staffMount+"/users/approver", user),
		staffLogin("approver"),
	)
	l.approverToken = login.token()
	return err
}

// accessRequest is a request for the offer, with the login that has made it.
type accessRequest struct {
	*item
	id, login string
}

// newApprovedRequest asks with a new login, which then tries to approve. The approver approves once, with any
// outcome. It returns nil if there is no request.
func (c *client) newApprovedRequest() *accessRequest {
	if c.approverToken == "" {
		return nil
	}
	it := c.newItem(history.ApprovedRequest)
	it.Uses = 1
	login := it.send(history.ManageItem, staffLogin("requester"))
	if login.token() == "" {
		return nil
	}
	ask := post(askPath, map[string]any{"reason": fmt.Sprint("item ", it.ID)})
	ask.token = login.token()
	r := &accessRequest{item: it, id: it.send(history.ManageItem, ask).body.Data.ID, login: login.token()}
	if r.id == "" {
		it.discard(r.login) // a person may have only a few requests
		return nil
	}
	r.send(history.MisuseItem, r.approval(r.login))
	if r.send(history.IssueItem, r.approval(c.approverToken)).outcome != history.Applied {
		r.race()
		it.discard(r.login)
		return nil
	}
	return r
}

func (r *accessRequest) approval(approver string) request {
	return request{method: "POST", path: approvePath, token: approver, body: map[string]any{"id": r.id}}
}

func (r *accessRequest) collection(collector string) request {
	return request{method: "POST", path: wire.AccessRequestsPath + "/" + r.id + "/collect", token: collector}
}

// race collects on all nodes at once.
func (r *accessRequest) race() { r.try(history.UseItem, r.collection(r.login)) }

// collectApproval collects an approved request a moment later, so that a fault may come between. Half of the
// rounds begin with one collection, which must succeed. All nodes then race for it.
func (c *client) collectApproval(ctx context.Context) func() {
	r := c.newApprovedRequest()
	if r == nil {
		return nil
	}
	r.tryOnce(history.MisuseItem, r.collection(c.approverToken))
	task.Sleep(ctx, 2*itemPause)
	if r.rand.IntN(2) == 0 {
		r.tryOnce(history.UseItem, r.collection(r.login))
	}
	r.race()
	return r.race
}
