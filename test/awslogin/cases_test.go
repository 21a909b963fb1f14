package awslogin

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/testservices"
)

type request = testservices.AWSLogin

const (
	serverID  = "X-Vault-AWS-IAM-Server-ID"
	homeARN   = "arn:aws:iam::" + home + ":"
	webCaller = "arn:aws:sts::" + home + ":assumed-role/web/i-1"
	notBound  = "does not belong to the role"
)

var (
	unresolved = obj{"resolve_aws_unique_ids": false}
	none       = []string{}
)

func TestSettingsAgree(t *testing.T) {
	runCases(t, map[string]func(*mount){
		"client reads back, without its secret": func(m *mount) {
			written := obj{
				"access_key": "AKIAOTHER", "endpoint": m.URL, "iam_endpoint": m.URL + "/", "sts_endpoint": m.URL,
				"sts_region": "eu-central-1", "iam_server_id_header_value": "a", "max_retries": 2,
				"use_sts_region_from_client": false, "allowed_sts_header_values": []string{"X-Amz-Extra"},
			}
			m.write("config/client", written).want(204)
			m.write("config/client", obj{"allowed_sts_header_values": "x-amz-extra"}).want(204)
			written["secret_key"] = nil
			m.has(m.read("config/client").want(200).Data, written)
		},
		"client is deleted, and has defaults": func(m *mount) {
			m.delete("config/client").want(204)
			m.read("config/client").want(404)
			m.write("config/client", obj{"sts_endpoint": m.URL}).want(204)
			m.has(m.read("config/client").Data, obj{"max_retries": -1, "access_key": "", "iam_endpoint": ""})
		},
		"identity has defaults": func(m *mount) {
			defaults := []string{"account_id", "auth_type"}
			m.has(m.read("config/identity").want(200).Data,
				obj{"iam_alias": "role_id", "ec2_alias": "role_id", "iam_metadata": defaults, "ec2_metadata": defaults})
		},
		"identity reads back": func(m *mount) {
			m.write("config/identity", obj{"iam_metadata": "client_arn,Account_ID", "ec2_alias": "image_id", "ec2_metadata": none}).want(204)
			m.has(m.read("config/identity").Data, obj{"iam_metadata": []string{"account_id", "client_arn"}, "ec2_alias": "image_id", "ec2_metadata": none})
			m.write("config/identity", obj{"iam_metadata": "default"}).want(204)
			m.has(m.read("config/identity").Data, obj{"iam_metadata": []string{"account_id", "auth_type"}})
		},
		"identity refuses unknown values": func(m *mount) {
			for _, body := range []obj{{"iam_alias": "name"}, {"iam_metadata": "ami_id"}, {"iam_metadata": "default,client_arn"}} {
				m.write("config/identity", body).want(400)
			}
		},
		"accounts are written, listed and deleted": func(m *mount) {
			entry := obj{"sts_role": "arn:aws:iam::" + foreign + ":role/grove"}
			m.write("config/sts/"+foreign, obj{}).want(400, "missing sts role")
			m.write("config/sts/"+foreign, entry).want(204)
			m.has(m.read("config/sts/"+foreign).Data, entry)
			m.has(m.list("config/sts").Data, obj{"keys": []string{foreign}})
			m.delete("config/sts/" + foreign).want(204)
			m.read("config/sts/" + foreign).want(404)
		},
		"role reads back": func(m *mount) {
			written := obj{
				"auth_type": "iam", "bound_iam_principal_arn": []string{homeARN + "user/*", m.web.ARN},
				"resolve_aws_unique_ids": true, "token_policies": []string{"a", "b"}, "token_ttl": 60, "token_max_ttl": 120,
				"token_num_uses": 3, "token_type": "service", "inferred_entity_type": "", "bound_ami_id": none,
			}
			m.write("role/r", written).want(204)
			got := m.read("role/r").want(200).Data
			m.has(got, written)
			m.has(got, obj{
				"bound_iam_principal_id": []string{m.web.ID}, "bound_account_id": none, "bound_vpc_id": none, "role_tag": "",
				"allow_instance_migration": false, "disallow_reauthentication": false, "token_period": 0,
			})
		},
		"role has deprecated fields": func(m *mount) {
			m.bind(m.web.ARN, obj{"policies": "a", "ttl": "1m", "max_ttl": "2m"}).want(204)
			m.has(m.read("role/r").Data, obj{"policies": []string{"a"}, "token_policies": []string{"a"}, "ttl": 60, "token_max_ttl": 120})
		},
		"role keeps its IDs in an update": func(m *mount) {
			m.bind(m.web.ARN).want(204)
			before := m.read("role/r").Data
			m.Create(home, "role/shop/web")
			m.write("role/r", obj{"token_ttl": 5}).want(204)
			m.has(m.read("role/r").Data, obj{"role_id": before["role_id"], "bound_iam_principal_id": []string{m.web.ID}})
		},
		"roles are listed in lower case, and deleted": func(m *mount) {
			m.write("role/Web", obj{"bound_iam_principal_arn": m.web.ARN}).want(204)
			m.has(m.list("role").Data, obj{"keys": []string{"web"}})
			m.has(m.list("roles").Data, obj{"keys": []string{"web"}})
			m.delete("role/web").want(204)
			m.read("role/web").want(404)
		},
		"role needs a binding": func(m *mount) {
			m.write("role/r", obj{"token_ttl": 5}).want(400, "at least one bound parameter")
		},
		"role refuses bindings of EC2": func(m *mount) {
			for _, name := range strings.Fields(`bound_account_id bound_ami_id bound_ec2_instance_id bound_iam_role_arn
				bound_iam_instance_profile_arn bound_region bound_subnet_id bound_vpc_id inferred_aws_region role_tag
				allow_instance_migration disallow_reauthentication`) {
				m.bind(m.web.ARN, obj{name: "true"}).want(400, name)
			}
		},
		"role refuses TTLs that conflict": func(m *mount) {
			m.bind(m.web.ARN, obj{"ttl": "2h", "max_ttl": "1h"}).want(400, "ttl should be shorter")
			m.bind(m.web.ARN, obj{"token_period": "9999h"}).want(400, "maximum lease TTL")
		},
		"role refuses an unknown auth_type": func(m *mount) { m.bind(m.web.ARN, obj{"auth_type": "x"}).want(400, "auth_type") },
		"role refuses what IAM lacks": func(m *mount) {
			m.bind(homeARN+"role/none").want(400, "unable to resolve ARN")
			m.bind("web").want(400, "unable to resolve ARN")
			m.read("role/r").want(404)
		},
		"resolving is turned on, and never off": func(m *mount) {
			m.bind(m.web.ARN, unresolved).want(204)
			m.write("role/r", obj{"resolve_aws_unique_ids": true}).want(204)
			m.has(m.read("role/r").Data, obj{"bound_iam_principal_id": []string{m.web.ID}})
			m.write("role/r", unresolved).want(400, "from true to false")
		},
	})
}

func TestLoginsAgree(t *testing.T) {
	runCases(t, map[string]func(*mount){
		"role's session gets the role's token": func(m *mount) {
			m.bind(m.web.ARN, obj{"token_policies": "a", "token_ttl": 60}).want(204)
			login, id := m.loginAs(m.web).want(200), m.read("role/r").Data["role_id"]
			m.has(login.Auth, obj{
				"policies": []string{"a", "default"}, "lease_duration": 60, "renewable": true,
				"metadata": obj{"account_id": home, "auth_type": "iam", "role_id": id},
			})
			m.has(m.aliasOf(login), obj{"name": id, "metadata": obj{"account_id": home, "auth_type": "iam"}})
		},
		"display name has the session": func(m *mount) {
			token := m.send(m.signed()).want(200).Auth["client_token"].(string)
			m.has(m.call("GET", token, "auth/token/lookup-self", nil).Data, obj{"display_name": m.path[len("auth/"):] + "-web/i-1"})
		},
		"user with a path": func(m *mount) {
			amy := m.Create(home, "user/staff/amy")
			m.bind(amy.ARN).want(204)
			m.loginAs(amy).want(200)
			m.loginAs(m.web).want(400, notBound)
		},
		"role defaults to the principal's name": func(m *mount) {
			m.login(m.signed().Fields("")).want(400)
			m.write("role/web", obj{"bound_iam_principal_arn": m.web.ARN}).want(204)
			m.login(m.signed().Fields("")).want(200)
			m.login(m.signed().Fields("WEB")).want(200)
		},
		"unknown role": func(m *mount) { m.loginAs(m.web).want(400) },
		"principal that is created again needs a new write": func(m *mount) {
			m.bind(m.web.ARN).want(204)
			again := m.Create(home, "role/shop/web")
			m.loginAs(again).want(400, notBound)
			m.bind(m.web.ARN).want(204)
			m.loginAs(again).want(200)
			m.loginAs(m.web).want(400, notBound)
		},
		"unresolved ARN admits by name, without IAM": func(m *mount) {
			m.bind(homeARN+"role/web", unresolved).want(204)
			m.wantUnsent()
			m.loginAs(m.Create(home, "role/other/web")).want(200)
			m.loginAs(m.Create(home, "user/web")).want(400, notBound)
			m.loginAs(m.Create(foreign, "role/web")).want(400, notBound)
		},
		"unresolved ARN with a path admits nobody": func(m *mount) {
			m.bind(m.web.ARN, unresolved).want(204)
			m.loginAs(m.web).want(400, notBound)
		},
		"wildcard matches the path": func(m *mount) {
			m.bind(homeARN + "role/shop/*").want(204)
			m.loginAs(m.web).want(200)
			m.loginAs(m.Create(home, "role/shop")).want(400, notBound)
			m.loginAs(m.Create(home, "role/other/shop/db")).want(400, notBound)
			m.loginAs(m.Create(home, "user/shop/amy")).want(400, notBound)
		},
		"wildcard for an account": func(m *mount) {
			m.bind(homeARN + "*").want(204)
			m.loginAs(m.web).want(200)
			m.loginAs(m.Create(home, "user/amy")).want(200)
		},
		"inner star is no wildcard": func(m *mount) {
			m.bind(homeARN + "role/*/w*").want(204)
			m.loginAs(m.web).want(400, notBound)
		},
		"wildcard does not admit another account's namesake": func(m *mount) {
			m.bind("arn:aws:iam::*").want(204)
			m.loginAs(m.Create(foreign, "role/shop/web")).want(400)
		},
		"another account's ARN is not resolved at home": func(m *mount) {
			m.bind(m.Create(foreign, "role/shop/web").ARN).want(400, "unable to resolve ARN")
		},
		"another account through an assumed role": func(m *mount) {
			m.write("config/sts/"+foreign, obj{"sts_role": m.Create(foreign, "role/grove").ARN}).want(204)
			theirs := m.Create(foreign, "role/shop/web")
			for _, arn := range []string{theirs.ARN, "arn:aws:iam::" + foreign + ":role/shop/*"} {
				m.bind(arn).want(204)
				m.loginAs(theirs).want(200)
				m.loginAs(m.web).want(400, notBound)
			}
		},
		"role that cannot be assumed": func(m *mount) {
			m.write("config/sts/"+foreign, obj{"sts_role": "arn:aws:iam::" + foreign + ":role/none"}).want(204)
			m.bind(m.Create(foreign, "role/web").ARN).want(400, "AccessDenied")
		},
		"aliases": func(m *mount) {
			for kind, name := range map[string]string{"unique_id": m.web.ID, "full_arn": webCaller} {
				m.write("config/identity", obj{"iam_alias": kind}).want(204)
				m.has(m.aliasOf(m.send(m.signed())), obj{"name": name})
			}
		},
		"metadata": func(m *mount) {
			m.write("config/identity", obj{"iam_metadata": "canonical_arn,client_arn,client_user_id,inferred_entity_id"}).want(204)
			m.has(m.aliasOf(m.send(m.signed())), obj{"metadata": obj{
				"canonical_arn": homeARN + "role/web", "client_arn": webCaller, "client_user_id": m.web.ID,
			}})
		},
		"bound networks": func(m *mount) {
			m.bind(m.web.ARN, obj{"token_bound_cidrs": "192.0.2.0/24"}).want(204)
			m.loginAs(m.web).want(403)
			m.bind(m.web.ARN, obj{"token_bound_cidrs": "127.0.0.0/8"}).want(204)
			m.loginAs(m.web).want(200)
		},
		"batch token": func(m *mount) {
			m.bind(m.web.ARN, obj{"token_type": "batch"}).want(204)
			m.has(m.loginAs(m.web).want(200).Auth, obj{"token_type": "batch", "renewable": false})
		},
		"renewal follows the role": func(m *mount) {
			login := m.send(m.signed()).want(200)
			m.bind(homeARN+"role/shop/*", obj{"token_ttl": 90}).want(204)
			m.has(m.renew(login).want(200).Auth, obj{"lease_duration": 90})
		},
		"headers as an object": func(m *mount) {
			m.bind(m.web.ARN).want(204)
			l, texts := m.signed(), obj{}
			for name := range l.Header {
				texts[strings.ToLower(name)] = l.Header.Get(name)
			}
			for _, headers := range []any{l.Header, texts} {
				body := l.Fields("r")
				body["iam_request_headers"] = headers
				m.login(body).want(200)
			}
		},
		"signed for a region, or for the endpoint": func(m *mount) {
			m.send(m.signed(func(l *request) { l.URL, l.Region = "https://sts.eu-central-1.amazonaws.com", "eu-central-1" })).want(200)
			m.send(m.signed(func(l *request) { l.URL = m.URL })).want(200)
		},
		"headers of the SDKs": func(m *mount) {
			l := m.signed(func(l *request) { l.With("Amz-Sdk-Request", "attempt=1").With("Amz-Sdk-Invocation-Id", "1") })
			m.send(l.With("User-Agent", "sdk").With("X-Amzn-Trace-Id", "Root=1").With("Content-Length", "43")).want(200)
		},
	})
}

// identity is an answer of STS that names a caller.
func identity(arn, userID, account string) string {
	return "<GetCallerIdentityResponse><GetCallerIdentityResult><Arn>" + arn + "</Arn><UserId>" + userID +
		"</UserId><Account>" + account + "</Account></GetCallerIdentityResult></GetCallerIdentityResponse>"
}

// answered logs in while STS gives a fixed answer.
func (m *mount) answered(status int, contentType, body string) *response {
	m.bind(m.web.ARN).want(204)
	m.Intercept(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})
	defer m.Intercept(nil)
	return m.loginAs(m.web)
}

func (m *mount) requireServerID() {
	m.write("config/client", obj{"iam_server_id_header_value": "ours"}).want(204)
}

func TestRefusalsAgree(t *testing.T) {
	runCases(t, map[string]func(*mount){
		"wrong secret": func(m *mount) {
			keys := m.Keys(m.web)
			keys.Secret = "wrong"
			m.send(testservices.NewAWSLogin().Sign(keys)).want(400, "SignatureDoesNotMatch")
		},
		"wrong session token": func(m *mount) {
			m.send(m.signed().With("X-Amz-Security-Token", "other")).want(400, "InvalidClientTokenId")
		},
		"old signature": func(m *mount) {
			m.send(m.signed(func(l *request) { l.At = l.At.Add(-time.Hour) })).want(400, "Signature expired")
		},
		"body changed after signing": func(m *mount) {
			l := m.signed()
			l.Body = "Version=2011-06-15&Action=GetCallerIdentity"
			m.send(l).want(400, "SignatureDoesNotMatch")
		},
		"no signature": func(m *mount) { m.send(testservices.NewAWSLogin()).want(400) },
		"missing and malformed fields": func(m *mount) {
			m.bind(m.web.ARN).want(204)
			for _, name := range []string{"iam_http_request_method", "iam_request_url", "iam_request_body", "iam_request_headers"} {
				body := m.signed().Fields("r")
				body[name] = "%%%"
				m.login(body).want(400)
				delete(body, name)
				m.login(body).want(400)
			}
		},
		"fields of EC2 beside those of IAM": func(m *mount) {
			m.bind(m.web.ARN).want(204)
			body := m.signed().Fields("r")
			body["pkcs7"] = base64.StdEncoding.EncodeToString([]byte("document"))
			m.login(body).want(400)
		},
		"PUT request": func(m *mount) {
			m.send(m.signed(func(l *request) { l.Method = "PUT" })).want(400, "iam_http_request_method")
			m.wantUnsent()
		},
		"action in the query": func(m *mount) {
			m.send(m.signed(func(l *request) { l.URL += "?Action=AssumeRoleWithWebIdentity" })).want(400)
			m.wantUnsent()
		},
		"other or further actions in the body": func(m *mount) {
			for _, body := range []string{
				"Action=AssumeRoleWithWebIdentity", "Action=GetCallerIdentity&Action=AssumeRole",
				"Action=GetCallerIdentity&RoleArn=a", "Action=GetCallerIdentity;Action=AssumeRole",
				"Action=GetCallerIdentity&action=AssumeRole",
			} {
				m.send(m.signed(func(l *request) { l.Body = body })).want(400)
				m.wantUnsent()
			}
		},
		"header of AWS needs to be allowed": func(m *mount) {
			l := m.signed(func(l *request) { l.With("X-Amz-Target", "a") })
			m.send(l).want(400, "invalid request header")
			m.wantUnsent()
			m.write("config/client", obj{"allowed_sts_header_values": "x-amz-target"}).want(204)
			m.send(l).want(200)
		},
		"server ID is signed": func(m *mount) {
			m.requireServerID()
			m.send(m.signed(func(l *request) { l.With(serverID, "ours") })).want(200)
		},
		"server ID is missing, wrong or unsigned": func(m *mount) {
			m.requireServerID()
			for _, l := range []*request{m.signed(), m.signed(func(l *request) { l.With(serverID, "theirs") }), m.signed().With(serverID, "ours")} {
				m.send(l).want(400, "error validating "+serverID)
				m.wantUnsent()
			}
		},
		"server ID is replaced after signing": func(m *mount) {
			m.requireServerID()
			m.send(m.signed(func(l *request) { l.With(serverID, "theirs") }).With(serverID, "ours")).want(400, "SignatureDoesNotMatch")
		},
		"server ID is added to another": func(m *mount) {
			m.requireServerID()
			l := m.signed(func(l *request) { l.With(serverID, "theirs") })
			l.Header[strings.ToLower(serverID)] = []string{"ours"}
			m.send(l).want(400)
			m.wantUnsent()
		},
		"federated user and root": func(m *mount) {
			for _, arn := range []string{"arn:aws:sts::" + home + ":federated-user/web", homeARN + "root"} {
				m.answered(200, "text/xml", identity(arn, m.web.ID, home)).want(400)
			}
		},
	})
}

// TestDeliberateDifferences states both answers. docs/api-differences.md gives the rules.
func TestDeliberateDifferences(t *testing.T) {
	runCases(t, map[string]func(*mount){
		"roles of EC2 need the plugin": func(m *mount) {
			m.write("role/a", obj{"auth_type": "ec2", "bound_ami_id": "ami-1"}).want(m.differs(400, 204))
			m.bind(m.web.ARN, obj{"inferred_entity_type": "ec2_instance", "inferred_aws_region": "us-east-1"}).want(m.differs(400, 204))
		},
		"wildcard starts with arn": func(m *mount) { m.bind("*:role/shop/*").want(m.differs(400, 204)) },
		"alias by canonical ARN, as in Vault": func(m *mount) {
			m.write("config/identity", obj{"iam_alias": "canonical_arn"}).want(m.differs(204, 400))
		},
		"refused renewal is no server error": func(m *mount) {
			login := m.send(m.signed()).want(200)
			m.bind(m.Create(home, "role/db").ARN).want(204)
			m.renew(login).want(m.differs(400, 500), "no longer bound")
			m.delete("role/r").want(204)
			m.renew(login).want(m.differs(400, 500))
		},
		"request that was signed for another service": func(m *mount) {
			m.send(m.signed(func(l *request) { l.With("X-K8s-Aws-Id", "cluster") })).want(m.differs(400, 200))
		},
		"request for another host or path": func(m *mount) {
			other := testservices.NewAWS(m)
			m.send(m.signed(func(l *request) { l.URL = other.URL })).want(m.differs(400, 200))
			m.send(m.signed(func(l *request) { l.URL += "path" })).want(m.differs(400, 200))
			if got := other.Requests(); len(got) > 0 {
				m.Errorf("the other host has received %v", got)
			}
		},
		"unsigned wish for JSON is dropped": func(m *mount) {
			m.send(m.signed().With("Accept", "application/json")).want(m.differs(200, 400))
		},
		"failure of STS is a 503": func(m *mount) {
			m.answered(500, "text/xml", "").want(m.differs(503, 400))
			m.answered(400, "text/xml", "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>").want(m.differs(503, 400))
		},
		"identity inside another answer is a 503": func(m *mount) {
			forged := identity(webCaller, m.web.ID, home)
			m.answered(200, "text/xml", forged).want(200)
			m.answered(200, "application/json", forged).want(m.differs(503, 400))
			m.answered(200, "text/xml", `{"Subject":"`+forged+`"}`).want(m.differs(503, 400))
			m.answered(200, "text/xml", "<AssumeRoleWithWebIdentityResponse>"+forged+"</AssumeRoleWithWebIdentityResponse>").want(m.differs(503, 400))
			m.answered(403, "text/xml", forged).want(m.differs(503, 400))
		},
		"redirect is a 503": func(m *mount) {
			other := testservices.NewAWS(m)
			m.bind(m.web.ARN).want(204)
			m.Intercept(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect).ServeHTTP)
			m.loginAs(m.web).want(m.differs(503, 400))
			if got := other.Requests(); len(got) > 0 {
				m.Errorf("the redirect was followed: %v", got)
			}
		},
		"answer with two identities": func(m *mount) {
			m.answered(200, "text/xml", strings.Repeat(identity(webCaller, m.web.ID, home), 2)).want(m.differs(503, 200))
		},
		"unique ID in another account": func(m *mount) {
			m.answered(200, "text/xml", identity("arn:aws:sts::"+foreign+":assumed-role/web/i-1", m.web.ID, foreign)).want(m.differs(400, 200))
		},
		"deleted role under a wildcard that its successor matches": func(m *mount) {
			deleted := m.Create(home, "role/other/db")
			m.Create(home, "role/shop/db")
			m.bind(homeARN + "role/shop/*").want(204)
			m.loginAs(deleted).want(m.differs(400, 200))
		},
		"namesake of another account after a look-up at home": func(m *mount) {
			m.bind(homeARN + "role/shop/*").want(204)
			m.loginAs(m.web).want(200)
			m.loginAs(m.Create(foreign, "role/web")).want(m.differs(400, 200))
		},
		"sts_role in the wrong account": func(m *mount) {
			m.write("config/sts/"+foreign, obj{"sts_role": m.Create(home, "role/grove").ARN}).want(204)
			m.bind(m.Create(foreign, "role/shop/web").ARN).want(m.differs(400, 204))
		},
	})
}
