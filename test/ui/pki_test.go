package ui

import (
	"html"
	"net/url"
	"regexp"
	"testing"
)

func TestPKIPages(t *testing.T) {
	t.Parallel()
	const home, query = "/ui/lease-engines/pki", "?mount=team%2Fpki"
	s := startServer(t)
	s.api("POST", "sys/mounts/team/pki", obj{"type": "pki"})
	admin := s.signIn(s.Root)
	open := func(verb string) response { return admin.get(home + verb + query).want(200) }
	firstValue := func(r response) string {
		return html.UnescapeString(regexp.MustCompile(`data-value="([^"]+)"`).FindStringSubmatch(r.want(200).Body)[1])
	}
	admin.get("/ui/lease-engines"+query).want(200, "No issuer").wantNo("Sign an intermediate")
	admin.get(home+"/import?mount=cubbyhole").want(404, "No PKI engine")
	admin.submit(open("/generate"), entries{"common_name": "<b>Root", "issuer_name": "root"}).want(200, "The root is created", `\<b\>Root`)
	csr := firstValue(admin.submit(open("/request"), entries{"common_name": "Services"}))
	signed := firstValue(admin.submit(open("/intermediate"), entries{"csr": csr}))
	admin.submit(open("/import"), entries{"pem_bundle": typedSecret}).want(400, "PEM block").wantNo(typedSecret)
	admin.submit(open("/import"), entries{"pem_bundle": signed}).want(200, "CN=Services", "Make default")
	list := admin.get("/ui/certificates?status=valid").want(200, "Intermediate CA")
	serial := regexp.MustCompile(`serial_number=[%\w]+`).FindString(list.Body)
	admin.get("/ui/certificates/revoke"+query+"&"+serial).want(200, "Revoke certificate authority", "0 in the mount")
	admin.get("/ui/lease-engines/delete"+query+"&tab=issuer&name=root").want(200, "1 in the mount")
	admin.get("/ui/lease-engines/delete?name=team/pki").want(200, "1 in the mount")
	admin.get(home+"/default"+query+"&issuer=root").want(200, "Replace the default issuer?", "1 in the mount")
	admin.post(home+"/default"+query, url.Values{"issuer": {"root"}}).want(200, "The default issuer is changed")

	// The generated forms write one field, and keep the others.
	settings := func(verb, tab string) response { return admin.get("/ui/lease-engines" + verb + query + "&tab=" + tab) }
	admin.submit(settings("/new", "roles"), entries{
		"name": "web", "allowed_domains": "example.com", "allow_subdomains": "true", "key_type": "ec", "allow_localhost": "",
	}).want(200, "Created role web").wantNo("Copy the secret")
	admin.submit(settings("/edit", "roles&name=web"), entries{"ttl": "2h"}).want(200, "Saved")
	wantInputs(settings("/edit", "roles&name=web"), entries{"ttl": "2h", "allowed_domains": "example.com", "key_type": "ec", "allow_localhost": ""})
	admin.submit(settings("/edit", "issuer&name=root"), entries{"leaf_not_after_behavior": "truncate"}).want(200, "Saved")
	wantInputs(settings("/edit", "issuer&name=root"), entries{"issuer_name": "root", "leaf_not_after_behavior": "truncate"})
	admin.submit(settings("", "config/urls"), entries{"ocsp_servers": "no URL"}).want(400, "is not a URL")
	admin.submit(settings("", "config/crl"), entries{"expiry": "24h"}).want(200, "Saved")

	holder := s.signIn(s.tokenWithPolicy(`path "team/pki/issue/web" { capabilities = ["update"] }`))
	holder.get("/ui/lease-engines"+query).want(200, "Issue a certificate").wantNo("Generate a root", "Make default", ">Settings<")
	issue := wantInputs(holder.get(home+"/issue"+query), entries{"role": "web"})
	holder.submit(issue, entries{"csr": "BEGIN PRIVATE KEY " + typedSecret}).want(400, "is a private key").wantNo(typedSecret)
	holder.submit(issue, entries{"common_name": "example.org"}).want(400, "not allowed by this role")
	holder.submit(issue, entries{"common_name": "www.example.com"}).want(200, "BEGIN EC PRIVATE KEY", "does not show it again").wantNo("U+000A")
}
