package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/notifier"
	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/poll"
)

const (
	noticePath   = "sys/grove/notices/n"
	noticeSecret = "a secret of enough bytes"
)

// runNotifierUntil acts as a new leader until the state of the notice satisfies done.
func (r *auditedServer) runNotifierUntil(done func(n *fsm.NoticeState) bool) {
	r.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	running.Go(func() {
		notifier.Run(ctx, notifier.Config{Store: r.store, Sealer: r.keys, Audit: r.trail, Log: func(string, ...any) {}, Now: r.store.now, Interval: time.Millisecond,
			Vouched: (&request.Node{Store: r.store}).Vouched})
	})
	poll.Until(r.T, "the notice reaches its state", func() bool {
		var n fsm.NoticeState
		r.store.View(func(m *fsm.Machine) { n, _ = m.Notices().Get("n") })
		return done(&n)
	})
}

func noticesSent(count uint64) func(*fsm.NoticeState) bool {
	return func(n *fsm.NoticeState) bool { return n.Sent >= count }
}

// noticeReceiver verifies and records the calls of a notice.
type noticeReceiver struct {
	mu       sync.Mutex
	refuse   string   // display name of tokens whose calls fail
	accepted []string // display names
	ids      map[string]bool
}

// newNoticeServer returns a server with a notice for tokens with the policy prod, an hour ahead.
func newNoticeServer(t *testing.T) (*auditedServer, *noticeReceiver) {
	t.Parallel()
	s, rc := newAuditedServer(t), &noticeReceiver{ids: map[string]bool{}}
	listener := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the notifier has stopped
		}
		var call struct{ Token obj }
		if json.Unmarshal(body, &call) != nil || r.Header.Get("X-Grove-Signature") != webhook.Sign([]byte(noticeSecret), r.Header.Get("X-Grove-Timestamp"), body) {
			t.Errorf("the call %s has a wrong form or signature", body)
		}
		rc.mu.Lock()
		defer rc.mu.Unlock()
		rc.ids[r.Header.Get("X-Grove-Id")] = true
		if name := fmt.Sprint(call.Token["display_name"]); name == rc.refuse {
			w.WriteHeader(500)
		} else {
			rc.accepted = append(rc.accepted, name)
		}
	}))
	t.Cleanup(listener.Close)
	s.raiseClusterVersion()
	s.post(rootID, noticePath, obj{"filter": `"prod" in policies`, "before": "1h", "url": listener.URL, "allowed_urls": listener.URL, "secret": noticeSecret, "timeout": 20}).want(204)
	return s, rc
}

func (s *server) prodToken(name, ttl string) string {
	return s.token(obj{"policies": arr{"prod"}, "display_name": name, "ttl": ttl})
}

func TestNoticeIsSentOncePerDeadline(t *testing.T) {
	s, rc := newNoticeServer(t)
	soon := s.prodToken("soon", "30m")
	s.prodToken("later", "3h")
	s.token(obj{"ttl": "30m"})
	s.runNotifierUntil(noticesSent(1))

	// Neither a snapshot nor a change of the notice repeats it.
	var file bytes.Buffer
	err := snapshot.Write(&file, s.store.replica.Freeze())
	if err == nil {
		s.store.replica, err = snapshot.Read(&file)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.post(rootID, noticePath, obj{"before": "61m"}).want(204)
	s.prodToken("new", "30m")
	s.runNotifierUntil(noticesSent(2))
	s.post(soon, "auth/token/renew-self", obj{"increment": "40m"}).want(200)
	s.runNotifierUntil(noticesSent(3))
	s.clock = s.clock.Add(2 * time.Hour)
	s.runNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent >= 4 && n.Room() == fsm.MaxSentExpiries-1 })

	rc.mu.Lock()
	defer rc.mu.Unlock()
	if want := []string{"token-soon", "token-new", "token-soon", "token-later"}; !slices.Equal(rc.accepted, want) || len(rc.ids) != 4 {
		t.Errorf("got notices for %q with %d IDs, want %q", rc.accepted, len(rc.ids), want)
	}
}

func TestNoticeNamesAChildLikeItsCreator(t *testing.T) {
	s, rc := newNoticeServer(t)
	s.put(rootID, "sys/policies/acl/prod", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).want(204)
	s.childOf(s.prodToken("acme", "3h"), obj{"display_name": "initech", "ttl": "30m"})
	s.runNotifierUntil(noticesSent(1))
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if want := []string{"token-acme"}; !slices.Equal(rc.accepted, want) {
		t.Errorf("got notices for %q, want %q", rc.accepted, want)
	}
}

func TestNoticeIsRetriedWithTheSameID(t *testing.T) {
	s, rc := newNoticeServer(t)
	rc.mu.Lock()
	rc.refuse = "token-refused"
	rc.mu.Unlock()
	for range 20 { // more than a batch, ahead of the other token
		s.prodToken("refused", "10m")
	}
	s.prodToken("accepted", "30m")
	s.runNotifierUntil(noticesSent(1))
	s.get(rootID, noticePath).is("data.sent", 1).is("data.last_error", "the receiver answered 500, want 2xx")

	rc.mu.Lock()
	rc.refuse = ""
	rc.mu.Unlock()
	s.runNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent == 21 && n.LastError == "" })
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if len(rc.ids) != 21 {
		t.Errorf("got %d IDs, want 21", len(rc.ids))
	}
}

func TestNoticeNeedsPermissionForPrivateAddresses(t *testing.T) {
	s, _ := newNoticeServer(t)
	own := s.get(rootID, noticePath).text("data.url")
	s.post(rootID, noticePath, obj{"allowed_urls": arr{}}).refused(400, "may not be called")
	s.post(rootID, noticePath, obj{"allowed_urls": arr{}, "url": strings.Replace(own, "http:", "https:", 1)}).want(204)
	s.prodToken("a", "30m")
	s.runNotifierUntil(func(n *fsm.NoticeState) bool { return strings.Contains(n.LastError, "not a public address") })
}

func TestNoticeWithoutURLIsAudited(t *testing.T) {
	s, _ := newNoticeServer(t)
	s.post(rootID, noticePath, obj{"url": ""}).want(200) // with a warning
	s.prodToken("a", "30m")
	s.runNotifierUntil(func(n *fsm.NoticeState) bool { return strings.Contains(n.LastError, "no audit device") })
	s.enable("f", s.file)
	s.runNotifierUntil(noticesSent(1))
	var got []string
	for _, l := range s.lines() {
		if l["type"] == "notice" {
			got = append(got, fmt.Sprint(l["request.data.notice"], " ", l["auth.display_name"], " ", l["request.data.expire_time"]))
		}
	}
	if want := []string{"n token-a 2027-01-15T08:30:00Z"}; !slices.Equal(got, want) {
		t.Errorf("got the records %q, want %q", got, want)
	}
}

func TestNoticeConfiguration(t *testing.T) {
	t.Parallel()
	const url = "https://hooks.invalid/private-path" // never called: no notifier runs
	s := newServer(t)
	s.post(rootID, noticePath, obj{"before": "3d"}).refused(400, "cluster version 2")
	s.delete(rootID, noticePath).refused(400, "cluster version 2")
	s.raiseClusterVersion()
	s.post(rootID, noticePath, nil).refused(400, "such as 72h")
	s.post(rootID, noticePath, obj{"before": "soon"}).refused(400, "want a duration")
	s.post(rootID, noticePath, obj{"before": "3d", "filter": "owner == x"}).refused(400, "owner")
	s.post(rootID, noticePath, obj{"before": "3d", "secret": noticeSecret}).refused(400, "need a url")
	s.post(rootID, noticePath, obj{"before": "3d", "url": url, "secret": "short"}).refused(400, "at least 16 bytes")

	s.store.lagging = true // the second write must not replace the secret
	secret := s.post(rootID, noticePath, obj{"before": "3d", "url": url}).want(200).text("data.secret")
	s.post(rootID, noticePath, obj{"before": 60, "url": url}).want(204)
	s.get(rootID, noticePath).is("data", obj{
		"name": "n", "filter": "", "before": 60, "url": url, "allowed_urls": arr{}, "allowed_hosts": arr{}, "ca_pem": "", "timeout": 10, "sent": 0, "last_error": "",
	})
	s.wantNotInLog(secret, "private-path")
	s.list(rootID, "sys/grove/notices").is("data.keys", arr{"n"})
	s.delete(rootID, noticePath).want(204)
	s.get(rootID, noticePath).want(404)

	for i := range 32 {
		s.post(rootID, fmt.Sprint(noticePath, i), obj{"before": "1w"}).want(200)
	}
	s.post(rootID, noticePath, obj{"before": "1w"}).refused(400, "there are 32 notices")
}
