package mounts_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// registrar stores the certificates that its requests describe, all of the issuer "ca".
type registrar struct{}

func (registrar) Paths() []engine.Path {
	type ops = map[engine.Operation]engine.Handler
	fields := engine.Fields{"name": engine.Text, "ttl": engine.Seconds, "tied": engine.Boolean, "leased": engine.Boolean, "root": engine.Boolean}
	return []engine.Path{
		{Pattern: "issue/{serial}", Fields: fields, Ops: ops{engine.Write: register}},
		{Pattern: "revoke/{serial}", Ops: ops{engine.Write: func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
			at, found := rq.Certificates.Revoke(serialOf(rq))
			return &engine.Response{Data: obj{"at": at.Time(), "found": found}}, nil
		}}},
		{Pattern: "status/{serial}", Public: true, Ops: ops{engine.Read: readStatus}},
	}
}

func serialOf(rq *engine.Request) engine.Serial {
	serial, _ := engine.ParseSerial(rq.Text("serial"))
	return serial
}

func register(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name, ok := rq.Client.Expand(rq.Text("name"))
	if !ok {
		return nil, engine.Invalid("the template has no value")
	}
	c := engine.Certificate{
		Serial: serialOf(rq), Issuer: "ca", Role: "web", CommonName: name.String(), Names: []string{"not \xff UTF-8"},
		NotAfter: rq.Now.Add(max(time.Hour, rq.Seconds("ttl"))), Bytes: []byte("der"),
		Tied: rq.Boolean("tied"), Leased: rq.Boolean("leased"),
	}
	if rq.Certificates.Add(c); rq.Boolean("root") {
		rq.Certificates.PutIssuer(c)
	}
	return &engine.Response{Data: obj{"name": c.CommonName}}, nil
}

func readStatus(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, found := rq.Certificates.Find(serialOf(rq))
	if !found {
		return nil, engine.ErrNotFound
	}
	var listed []string
	for entry := range rq.Certificates.Revocations("ca").All {
		listed = append(listed, entry.Serial.String())
	}
	return &engine.Response{Data: obj{
		"revoked": c.RevokedAt != 0, "listed": listed,
		"next": len(rq.Certificates.Serials(c.Serial, 0)), "next_revoked": len(rq.Certificates.RevokedSerials(c.Serial, 1)),
	}}, nil
}

const (
	issuePolicy      = `path "notary/issue/*" { capabilities = ["update"] }`
	certificatesPath = "sys/grove/certificates"
)

func wantCertificates(s *apitest.Server, query string, want ...string) *apitest.Response {
	s.Helper()
	rs := s.Get(rootID, certificatesPath+"?"+query).Want(200)
	var got []string
	for _, c := range rs.At("data.certificates").([]any) {
		got = append(got, c.(obj)["serial_number"].(string))
	}
	if !slices.Equal(got, want) {
		s.Errorf("%s: got the certificates %q, want %q", query, got, want)
	}
	return rs
}

func TestLaggingNodeShowsTheEndOfATiedCertificate(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, registrar{})
	holder := s.TokenWithPolicy(issuePolicy)
	s.CallTwice("POST", holder, "notary/issue/0a", obj{"tied": true}, "key").Want(200)
	s.Post(holder, "notary/issue/01", nil).Want(200)
	s.Post(holder, "notary/issue/0a", nil).Refused(400, "serial number 0a")
	s.Post(rootID, "auth/token/revoke", obj{"token": holder, "dry_run": true}).Want(200).Is("data.certificates", 1)
	s.Store.Lagging = true
	s.Post(rootID, "auth/token/revoke", obj{"token": holder}).Want(204)
	s.Get("", "notary/status/0a").Want(200).Is("data.revoked", true).Is("data.listed", []string{"0a"}).Is("data.next_revoked", 0)
	s.Get("", "notary/status/01").Want(200).Is("data.revoked", false).Is("data.next", 1).Is("data.next_revoked", 1)
}

func TestBatchTokenGetsOnlyUntiedCertificates(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, registrar{})
	s.Rotate()
	batch := s.TokenWithPolicy(issuePolicy, obj{"type": "batch"})
	s.Post(batch, "notary/issue/01", obj{"tied": true}).Refused(400, "use a service token")
	s.Post(batch, "notary/issue/01", obj{"leased": true}).Refused(400, "use a service token")
	s.Post(batch, "notary/issue/01", nil).Want(200)
}

func TestChildrenHaveNoShareOfCertificatesOfTheirOwn(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, registrar{})
	s.Rotate()
	s.Post(rootID, "sys/grove/memory", obj{"budget": "4MiB"})
	holder := s.TokenWithPolicy(issuePolicy + `path "auth/token/create" { capabilities = ["update"] }`)
	large := obj{"name": strings.Repeat("n", 30_000)}
	for i := 1; i < 100 && s.Post(holder, "notary/issue/"+strconv.Itoa(i), large).Status == 200; i++ {
	}
	for _, kind := range []string{"service", "batch"} {
		child := s.Post(holder, "auth/token/create", obj{"type": kind}).Want(200).Text("auth.client_token")
		s.Post(child, "notary/issue/ff", nil).Refused(429, "its share")
	}
	s.Post(s.TokenWithPolicy(issuePolicy), "notary/issue/ff", nil).Want(200)
}

func TestLeaseOfACertificate(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, registrar{})
	id := s.Post(rootID, "notary/issue/01", obj{"leased": true}).Want(200).Is("lease_duration", 3600).Is("renewable", false).Text("lease_id")
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": id}).Want(200).Is("data.ttl", 3600)
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": id}).Want(400)
	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": id, "sync": true}).Want(204)
	s.Get("", "notary/status/01").Want(200).Is("data.listed", []string{"01"})
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": id}).Want(400)
}

func TestSecondRevocationAnswersWithTheFirstTime(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, registrar{})
	s.Post(rootID, "notary/issue/01", nil).Want(200)
	s.Post(rootID, "notary/issue/02", obj{"root": true}).Want(200)
	s.Store.Lagging = true
	first := s.Post(rootID, "notary/revoke/01", nil).Want(200).Text("data.at")
	s.Clock = s.Clock.Add(time.Minute)
	s.Post(rootID, "notary/revoke/01", nil).Want(200).Is("data.at", first)
	revoke := func(mount, serial string) *apitest.Response {
		return s.Post(rootID, certificatesPath+"/revoke", obj{"mount": mount, "serial_number": serial})
	}
	revoke("notary", "1").Want(200).Is("data.revocation_time", first)
	revoke("notary/", "02").Refused(400, "is a root")
	revoke("notary", "03").Refused(404, "no unexpired certificate")
	revoke("notary", "").Refused(400, "invalid serial number")
	revoke("", "01").Refused(400, "path of a secrets engine")
}

func TestCertificatesAreSearched(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, registrar{})
	s.Put(rootID, "sys/policies/acl/issue", obj{"policy": issuePolicy}).Want(204)
	s.CreateBob("staff", obj{"token_policies": "issue"})
	login := s.Login("staff", "pw").Want(200)
	bob, template := login.Text("auth.client_token"), obj{"name": "{{identity.entity.aliases.staff.name}}.Example.com", "ttl": "3h", "tied": true}
	s.Post(bob, "notary/issue/01", template).Want(200).Is("data.name", "bob.Example.com")
	s.Post(rootID, "notary/issue/02", template).Refused(400, "no value")
	s.Post(rootID, "notary/issue/02", obj{"name": "shop.example.com", "ttl": "2h"}).Want(200)
	s.Post(rootID, "notary/issue/03", obj{"name": "Root", "ttl": "4h", "root": true}).Want(200)
	s.Post(rootID, certificatesPath+"/revoke", obj{"mount": "notary", "serial_number": "02"}).Want(200)
	for query, want := range map[string][]string{
		"mount=notary&issuer=ca&role=web": {"02", "01", "03"}, "name=EXAMPLE.": {"02", "01"}, "name=utf-8&is_issuer=true": {"03"},
		"accessor=" + login.Text("auth.accessor"): {"01"}, "owner=" + login.Text("auth.entity_id"): {"01"},
		"expires_within=150m": {"02"}, "revoked=false&is_issuer=false": {"01"}, "tied=true": {"01"}, "serial_number=2": {"02"},
		"role=db": nil, "issuer=other": nil,
	} {
		wantCertificates(s, query, want...)
	}
	next := wantCertificates(s, "limit=2", "02", "01").Is("data.count", 3).Text("data.next")
	wantCertificates(s, "limit=2&after="+next, "03").Is("data.next", "")
	for query, text := range map[string]string{
		"owner=": "owner is empty", "owner=nobody": "no entity", "mount=none": "secrets engine", "nmae=a": "nmae",
		"expires_within=soon": "expires_within", "after=*": "value of next", "revoked=": "revoked is empty",
		"owner=00000000-0000-0000-0000-000000000000": "no entity",
	} {
		s.Get(rootID, certificatesPath+"?"+query).Refused(400, text)
	}
}

func TestNoticesOfCertificatesAndIssuers(t *testing.T) {
	t.Parallel()
	for subject, want := range map[string]string{"certificates": "certificate.expiring 01", "issuers": "issuer.expiring 02"} {
		s := &apitest.AuditedServer{Server: serverWithMount(t, registrar{})}
		calls := make(chan string, 16)
		receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var call struct {
				Event       string
				Certificate struct {
					Serial string `json:"serial_number"`
				}
			}
			if json.NewDecoder(r.Body).Decode(&call) == nil {
				calls <- call.Event + " " + call.Certificate.Serial
			}
		}))
		t.Cleanup(receiver.Close)
		for serial, body := range map[string]obj{
			"01": {"name": "shop"}, "02": {"name": "shop", "root": true}, "03": {"name": "shop", "ttl": "3h"},
			"04": {"name": "shop"}, "05": {"name": "other"},
		} {
			s.Post(rootID, "notary/issue/"+serial, body).Want(200)
		}
		s.Post(rootID, "notary/revoke/04", nil).Want(200)
		const path = "sys/grove/notices/n"
		s.Post(rootID, path, obj{"before": "2h", "subject": "issuers", "role": "web"}).Refused(400, "no role")
		s.Post(rootID, path, obj{"before": "2h", "mount": "notary"}).Refused(400, "subject")
		s.Post(rootID, path, obj{"before": "2h", "subject": subject, "filter": `path == "a"`}).Refused(400, "subject")
		s.Post(rootID, path, obj{
			"before": "2h", "subject": subject, "mount": "notary", "certificate_name": "shop",
			"url": receiver.URL, "allowed_urls": receiver.URL, "timeout": 20,
		}).Want(200)
		s.Get(rootID, path).Is("data.subject", subject).Is("data.mount", "notary/")
		s.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent > 0 })
		if got := <-calls; got != want || len(calls) > 0 {
			t.Errorf("got the call %q and %d more, want only %q", got, len(calls), want)
		}
	}
}
