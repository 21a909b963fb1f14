package searchapi_test

import (
	"bytes"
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

	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/snapshot"
)

const (
	noticePath   = "sys/grove/notices/n"
	noticeSecret = "a secret of enough bytes"
)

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
func newNoticeServer(t *testing.T) (*apitest.AuditedServer, *noticeReceiver) {
	t.Parallel()
	s, rc := apitest.NewAuditedServer(t), &noticeReceiver{ids: map[string]bool{}}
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
	s.RaiseClusterVersion()
	s.Post(rootID, noticePath, obj{"filter": `"prod" in policies`, "before": "1h", "url": listener.URL, "allowed_urls": listener.URL, "secret": noticeSecret, "timeout": 20}).Want(204)
	return s, rc
}

func prodToken(s *apitest.Server, name, ttl string) string {
	return s.Token(obj{"policies": arr{"prod"}, "display_name": name, "ttl": ttl})
}

func TestNoticeIsSentOncePerDeadline(t *testing.T) {
	s, rc := newNoticeServer(t)
	soon := prodToken(s.Server, "soon", "30m")
	prodToken(s.Server, "later", "3h")
	s.Token(obj{"ttl": "30m"})
	s.RunNotifierUntil(noticesSent(1))

	// Neither a snapshot nor a change of the notice repeats it.
	var file bytes.Buffer
	err := snapshot.Write(&file, s.Store.Replica.Freeze())
	if err == nil {
		s.Store.Replica, err = snapshot.Read(&file)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Post(rootID, noticePath, obj{"before": "61m"}).Want(204)
	prodToken(s.Server, "new", "30m")
	s.RunNotifierUntil(noticesSent(2))
	s.Post(soon, "auth/token/renew-self", obj{"increment": "40m"}).Want(200)
	s.RunNotifierUntil(noticesSent(3))
	s.Clock = s.Clock.Add(2 * time.Hour)
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent >= 4 && n.Room() == fsm.MaxSentExpiries-1 })

	rc.mu.Lock()
	defer rc.mu.Unlock()
	if want := []string{"token-soon", "token-new", "token-soon", "token-later"}; !slices.Equal(rc.accepted, want) || len(rc.ids) != 4 {
		t.Errorf("got notices for %q with %d IDs, want %q", rc.accepted, len(rc.ids), want)
	}
}

func TestRehearsalSendsNoNotice(t *testing.T) {
	s, _ := newNoticeServer(t)
	prodToken(s.Server, "soon", "30m")
	s.Store.Leader.BeginRehearsal()
	s.Store.Replica.BeginRehearsal()
	wantNoNotice(t, s)
}

func TestCopySendsNoticesAfterItsTakeover(t *testing.T) {
	s, _ := newNoticeServer(t)
	prodToken(s.Server, "soon", "30m")
	for _, m := range []*fsm.Machine{s.Store.Leader, s.Store.Replica} {
		standby, err := m.Freeze().Thaw()
		if err != nil {
			t.Fatal(err)
		}
		m.MergePromoted(standby, fsm.Succession{Unfenced: true})
	}
	wantNoNotice(t, s)
	s.Post(rootID, "sys/grove/take-over", nil).Want(204)
	s.RunNotifierUntil(noticesSent(1))
}

func wantNoNotice(t *testing.T, s *apitest.AuditedServer) {
	end := time.Now().Add(200 * time.Millisecond) // the notifier looks each millisecond
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool {
		if n.Sent > 0 {
			t.Fatalf("got %d notices, want none", n.Sent)
		}
		return time.Now().After(end)
	})
}

func TestNoticeNamesAChildLikeItsCreator(t *testing.T) {
	s, rc := newNoticeServer(t)
	s.Put(rootID, "sys/policies/acl/prod", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	s.ChildOf(prodToken(s.Server, "acme", "3h"), obj{"display_name": "initech", "ttl": "30m"})
	s.RunNotifierUntil(noticesSent(1))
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
		prodToken(s.Server, "refused", "10m")
	}
	prodToken(s.Server, "accepted", "30m")
	s.RunNotifierUntil(noticesSent(1))
	s.Get(rootID, noticePath).Is("data.sent", 1).Is("data.last_error", "the receiver answered 500, want 2xx")

	rc.mu.Lock()
	rc.refuse = ""
	rc.mu.Unlock()
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent == 21 && n.LastError == "" })
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if len(rc.ids) != 21 {
		t.Errorf("got %d IDs, want 21", len(rc.ids))
	}
}

func TestNoticeKeepsTheErrorOfAnUnannouncedExpiry(t *testing.T) {
	s, rc := newNoticeServer(t)
	rc.mu.Lock()
	rc.refuse = "token-refused"
	rc.mu.Unlock()
	prodToken(s.Server, "refused", "10m")
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.LastError != "" })
	s.Clock = s.Clock.Add(time.Hour)
	polls := 0 // each lets the notifier run some rounds
	s.RunNotifierUntil(func(*fsm.NoticeState) bool { polls++; return polls > 20 })
	s.Get(rootID, noticePath).Is("data.sent", 0).Is("data.last_error", "the receiver answered 500, want 2xx")
}

func TestNoticeNeedsPermissionForPrivateAddresses(t *testing.T) {
	s, _ := newNoticeServer(t)
	own := s.Get(rootID, noticePath).Text("data.url")
	s.Post(rootID, noticePath, obj{"allowed_urls": arr{}}).Refused(400, "may not be called")
	s.Post(rootID, noticePath, obj{"allowed_urls": arr{}, "url": strings.Replace(own, "http:", "https:", 1)}).Want(204)
	prodToken(s.Server, "a", "30m")
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return strings.Contains(n.LastError, "not a public address") })
}

func TestNoticeWithoutURLIsAudited(t *testing.T) {
	s, _ := newNoticeServer(t)
	s.Post(rootID, noticePath, obj{"url": ""}).Want(200) // with a warning
	prodToken(s.Server, "a", "30m")
	s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return strings.Contains(n.LastError, "no audit device") })
	s.Enable("f", s.File)
	s.RunNotifierUntil(noticesSent(1))
	var got []string
	for _, l := range s.Lines() {
		if l["type"] == "notice" {
			got = append(got, fmt.Sprint(l["request.data.notice"], " ", l["auth.display_name"], " ", l["request.data.expire_time"]))
		}
	}
	if want := []string{"n token-a 2027-01-15T08:30:00Z"}; !slices.Equal(got, want) {
		t.Errorf("got the records %q, want %q", got, want)
	}
}

func TestNoticeWarnsOfAMountWithoutCertificates(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	for _, mountType := range []string{"kv", "transit", "pki", "ssh"} {
		s.Post(rootID, "sys/mounts/"+mountType, obj{"type": mountType}).Want(204)
	}
	for mount, want := range map[string]string{
		"kv": "stores no certificates", "transit": "stores no certificates", "cubbyhole": "stores no certificates",
		"other": "no secrets engine", "pki/issue": "no secrets engine", "pki": "", "ssh/": "",
	} {
		r := s.Post(rootID, noticePath, obj{"before": "3d", "subject": "certificates", "mount": mount}).Want(200)
		got := fmt.Sprint(r.At("warnings"))
		if !strings.Contains(got, want) || want == "" && strings.Contains(got, "mount") {
			t.Errorf("mount %s: got the warnings %s, want %q", mount, got, want)
		}
	}
}

func TestNoticeConfiguration(t *testing.T) {
	t.Parallel()
	const url = "https://hooks.invalid/private-path" // never called: no notifier runs
	s := apitest.NewServer(t)
	s.Post(rootID, noticePath, obj{"before": "3d"}).Refused(400, "cluster version 2")
	s.Delete(rootID, noticePath).Refused(400, "cluster version 2")
	s.RaiseClusterVersion()
	s.Post(rootID, noticePath, nil).Refused(400, "such as 72h")
	s.Post(rootID, noticePath, obj{"before": "soon"}).Refused(400, "want a duration")
	s.Post(rootID, noticePath, obj{"before": "3d", "filter": "realm == x"}).Refused(400, "realm")
	s.Post(rootID, noticePath, obj{"before": "3d", "secret": noticeSecret}).Refused(400, "need a url")
	s.Post(rootID, noticePath, obj{"before": "3d", "url": url, "secret": "short"}).Refused(400, "at least 16 bytes")

	s.Store.Lagging = true // the second write must not replace the secret
	secret := s.Post(rootID, noticePath, obj{"before": "3d", "url": url}).Want(200).Text("data.secret")
	s.Post(rootID, noticePath, obj{"before": 60, "url": url}).Want(204)
	s.Get(rootID, noticePath).Is("data", obj{
		"name": "n", "filter": "", "before": 60, "url": url, "allowed_urls": arr{}, "allowed_hosts": arr{}, "ca_pem": "", "timeout": 10, "sent": 0, "last_error": "",
		"subject": "tokens", "mount": "", "role": "", "certificate_name": "",
	})
	s.WantNotInLog(secret, "private-path")
	s.List(rootID, "sys/grove/notices").Is("data.keys", arr{"n"})
	s.Delete(rootID, noticePath).Want(204)
	s.Get(rootID, noticePath).Want(404)

	for i := range 40 {
		s.Post(rootID, fmt.Sprint(noticePath, i), obj{"before": "1w"}).Want(200)
	}
}
