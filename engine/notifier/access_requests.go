package notifier

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// decisionLifetime is the time for which a decision is worth announcing.
const decisionLifetime = 15 * time.Minute

// accessStep describes a request for an offer, or a decision about it.
type accessStep struct {
	ID        string `json:"id"`
	Offer     string `json:"offer"`
	Requester string `json:"requester"`
	By        string `json:"by,omitempty"` // the display name of the login that has decided
	Reason    string `json:"reason,omitempty"`
	TTL       int64  `json:"ttl,omitempty"`
}

// recentDecisions returns the decisions of the root namespace that are worth announcing. They come from
// the events of this node, because a denied request leaves the state. Each has an expiry, under which the
// notice records its delivery like any other.
func (w *worker) recentDecisions() (order []fsm.Expiry, messages map[fsm.Expiry]*event.Message) {
	if w.notice.Certificates.Subject != fsm.NoticeOfRequests {
		return nil, nil
	}
	now := w.now()
	messages = map[fsm.Expiry]*event.Message{}
	for _, m := range w.cfg.Events.Decisions() {
		e := fsm.Expiry{Accessor: token.Accessor(m.Position.String()), Deadline: m.At.Add(decisionLifetime)}
		if e.Deadline <= now {
			continue
		}
		if ticket, _ := m.Token(); ticket.Namespace() == namespace.Root && !w.notice.HasSent(e) {
			order, messages[e] = append(order, e), m
		}
	}
	return order, messages
}

// prepareRequests returns the deliveries for the decisions, and for the requests that are still open.
func (w *worker) prepareRequests(batch []fsm.Expiry) (ds []*delivery) {
	_, decisions := w.recentDecisions()
	now := w.now()
	for _, e := range batch {
		if m := decisions[e]; m != nil {
			ds = append(ds, w.decisionDelivery(e, &m.Event))
			continue
		}
		w.cfg.Store.View(func(m *fsm.Machine) {
			if r, open := m.AccessRequest(e.Accessor, now); open {
				ds = append(ds, w.requestDelivery(e, &r))
			}
		})
	}
	return ds
}

func (w *worker) requestDelivery(e fsm.Expiry, r *fsm.AccessRequest) *delivery {
	d := w.newDelivery(string(fsm.EventAccessRequested), e)
	d.Request = &accessStep{
		ID: string(r.ID), Offer: r.Offer, Requester: r.Requester.Login.DisplayName, Reason: r.Reason,
		TTL: int64(r.TTL / time.Second),
	}
	d.Text = fmt.Sprintf("%s asks for %s for %s. Reason: %s\nTo approve: `grove access approve %s`",
		chatLiteral(d.Request.Requester), chatLiteral(r.Offer), r.TTL, chatLiteral(r.Reason), r.ID)
	return d
}

func (w *worker) decisionDelivery(e fsm.Expiry, decision *fsm.Event) *delivery {
	d, detail := w.newDelivery(string(decision.Type), e), decision.Detail
	d.Request = &accessStep{ID: detail.Request, Offer: detail.Offer, Requester: detail.Requester, By: detail.By}
	verb := "approved"
	if decision.Type == fsm.EventAccessDenied {
		verb, d.Request.Reason = decision.Cause, detail.Reason // "denied" or "withdrawn"
	}
	d.Text = fmt.Sprintf("%s has %s the request `%s` of %s for %s.",
		chatLiteral(detail.By), verb, detail.Request, chatLiteral(detail.Requester), chatLiteral(detail.Offer))
	if d.Request.Reason != "" {
		d.Text += " Reason: " + chatLiteral(d.Request.Reason)
	}
	return d
}

// chatSyntax defuses the characters that Slack or Mattermost interpret even in a code span. A space
// without width keeps an address from becoming a link, and a name from becoming a mention.
var chatSyntax = strings.NewReplacer(
	"`", "'", "<", "‹", ">", "›", "&", "&\u200b", "@", "@\u200b", ".", ".\u200b", ":", ":\u200b",
)

// chatLiteral returns a user's text as a code span of one line, in which a chat finds no mention, link or markup.
func chatLiteral(text string) string {
	printable := strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
	if printable = strings.TrimSpace(printable); printable == "" {
		printable = "?"
	}
	return "`" + chatSyntax.Replace(printable) + "`"
}
