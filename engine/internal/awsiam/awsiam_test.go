package awsiam

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// test/awslogin has the cases that another server can run too.

type values = engine.Values

const (
	home    = "111122223333"
	foreign = "444455556666"
	shop    = "arn:aws:iam::" + home + ":role/shop/*"
)

type testMount struct {
	*enginetest.TestMount
	aws    *testservices.AWS
	web    *testservices.AWSPrincipal
	client values
}

// newTestMount returns a mount whose role "web" has a wildcard.
func newTestMount(t *testing.T) *testMount {
	m := &testMount{TestMount: enginetest.New(t, New()), aws: testservices.NewAWS(t)}
	m.web, m.client = m.aws.Create(home, "role/shop/web"), m.aws.Client(home)
	m.Write(clientKey, m.client)
	m.Write("role/web", bound(shop))
	return m
}

func bound(arns ...string) values { return values{"bound_iam_principal_arn": arns} }

func (m *testMount) loginOf(p *testservices.AWSPrincipal) values {
	return testservices.NewAWSLogin().Sign(m.aws.Keys(p)).Fields("web")
}

func (m *testMount) wantActions(want ...string) {
	m.Helper()
	var got []string
	for _, r := range m.aws.Requests() {
		got = append(got, r.Action)
	}
	if !slices.Equal(got, want) {
		m.Errorf("AWS has received %q, want %q", got, want)
	}
}

func TestSecretsAreNeitherStoredNorRepeated(t *testing.T) {
	m := newTestMount(t)
	m.NotStored(m.client.Text("secret_key"))
	keys := m.aws.Keys(m.web)
	keys.Secret = "wrong"
	_, err := m.Do(engine.Write, "login", testservices.NewAWSLogin().Sign(keys).Fields("web"))
	if m.Fails(fsm.Invalid, "SignatureDoesNotMatch", err); strings.Contains(err.Error(), keys.Token) {
		t.Errorf("the error has the session token: %v", err)
	}
	if m.Login(m.loginOf(m.web)); m.Last.Written() {
		t.Error("a login has written to the storage")
	}
}

func TestPathsAreCachedForOneConfiguration(t *testing.T) {
	m := newTestMount(t)
	login := m.loginOf(m.web)
	m.Login(login)
	first := m.Login(login)
	m.wantActions("GetCallerIdentity", "GetRole", "GetCallerIdentity")

	if _, err := m.Renew(first); err != nil {
		t.Error(err)
	}
	m.wantActions()

	m.Write(clientKey, m.aws.Client(foreign))
	m.Refused(fsm.Invalid, "write config/sts/"+home, engine.Write, "login", login)
}

func TestOnlyThePathOfAUserIsAskedAgain(t *testing.T) {
	m := newTestMount(t)
	m.Write("role/web", bound(shop, "arn:aws:iam::"+home+":user/shop/*"))
	ofRole, ofUser := m.loginOf(m.web), m.loginOf(m.aws.Create(home, "user/shop/amy"))
	m.Login(ofRole)
	user := m.Login(ofUser)
	m.aws.Requests()

	m.Now = m.Now.Add(pathLifetime)
	m.Login(ofRole)
	if _, err := m.Renew(user); err != nil {
		t.Error(err)
	}
	m.wantActions("GetCallerIdentity")
	m.Login(ofUser)
	m.wantActions("GetCallerIdentity", "GetUser")
}

func TestAFleetWaitsForSTSTogether(t *testing.T) {
	const fleet = 100
	aws, m := testservices.NewAWS(t), New().(*method)
	arrived, results, answer := make(chan struct{}, fleet), make(chan error, fleet), make(chan struct{})
	aws.Intercept(func(w http.ResponseWriter, _ *http.Request) {
		arrived <- struct{}{}
		<-answer
		w.Header().Set("Content-Type", "text/xml")
	})
	defer close(answer)
	to := endpointKey{remote.Node(), "STS", aws.URL}
	for i := range fleet {
		go func() {
			_, err := m.send(t.Context(), to, &signedRequest{header: http.Header{}}, 0)
			results <- err
		}()
		select {
		case <-arrived:
		case err := <-results:
			t.Fatalf("with %d requests in flight: got %v, want one more at STS", i, err)
		}
	}
}

func TestStrangersCauseNoCallOfIAM(t *testing.T) {
	m := newTestMount(t)
	m.Refused(fsm.Invalid, "does not belong", engine.Write, "login", m.loginOf(m.aws.Create(foreign, "role/shop/web")))
	m.wantActions("GetCallerIdentity")
}

func TestAssumedRoleHasExternalIDAndIsCached(t *testing.T) {
	m := newTestMount(t)
	reader, theirs := m.aws.Create(foreign, "role/grove"), m.aws.Create(foreign, "role/web")
	reader.ExternalID = "shared"
	m.Write(accountPrefix+foreign, values{"sts_role": reader.ARN, "external_id": "shared"})
	m.Write("role/web", bound(theirs.ARN, reader.ARN))
	m.wantActions("AssumeRole", "GetRole", "GetRole")
	m.Write(accountPrefix+foreign, values{"external_id": "other"})
	m.Refused(fsm.Invalid, "AccessDenied", engine.Write, "role/web", bound(theirs.ARN))
}

func TestFailuresAreRetried(t *testing.T) {
	m := newTestMount(t)
	m.Write(clientKey, values{"max_retries": int64(1)})
	m.aws.Intercept(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	m.Refused(fsm.Unavailable, "status 502", engine.Write, "login", m.loginOf(m.web))
	m.wantActions("GetCallerIdentity", "GetCallerIdentity")
	m.aws.Intercept(func(w http.ResponseWriter, _ *http.Request) {
		m.aws.Intercept(nil)
		w.WriteHeader(http.StatusTooManyRequests)
	})
	m.Login(m.loginOf(m.web))
	for _, code := range []string{"Throttling", "ThrottlingException", "RequestLimitExceeded"} {
		m.aws.Intercept(func(w http.ResponseWriter, _ *http.Request) {
			m.aws.Intercept(nil)
			http.Error(w, "<ErrorResponse><Error><Code>"+code+"</Code></Error></ErrorResponse>", http.StatusBadRequest)
		})
		m.Login(m.loginOf(m.web))
	}
}

// TestEndpoints sees the addresses in a dialer that opens no connection.
func TestEndpoints(t *testing.T) {
	for name, c := range map[string]struct {
		config       values
		region, arn  string // arn is written to a role instead of a login
		host, dialed string
	}{
		"global by default": {region: "eu-west-1", host: "sts.eu-west-1.amazonaws.com", dialed: "sts.amazonaws.com:443"},
		"FIPS client":       {region: "us-east-2", host: "sts-fips.us-east-2.amazonaws.com", dialed: "sts.amazonaws.com:443"},
		"region of the client": {
			config: values{"use_sts_region_from_client": true}, region: "cn-north-1", host: "sts.amazonaws.com",
			dialed: "sts.cn-north-1.amazonaws.com.cn:443",
		},
		"IAM":             {arn: "arn:aws:iam::" + home + ":role/a", dialed: "iam.amazonaws.com:443"},
		"IAM of GovCloud": {arn: "arn:aws-us-gov:iam::" + home + ":role/a", dialed: "iam.us-gov.amazonaws.com:443"},
	} {
		t.Run(name, func(t *testing.T) {
			m, network := enginetest.New(t, New()), enginetest.NewNoNetwork()
			m.Outside, network.Ambient = network.Outside, false
			m.Write(clientKey, values{"access_key": "A", "secret_key": "s", "max_retries": int64(0)})
			m.Write(clientKey, c.config)
			if c.arn != "" {
				m.Refused(fsm.Unavailable, "IAM cannot be reached", engine.Write, "role/a", bound(c.arn))
			} else {
				l := testservices.NewAWSLogin()
				l.Region, l.URL = c.region, "https://"+c.host
				m.Refused(fsm.Unavailable, "STS cannot be reached", engine.Write, "login", l.Sign(testservices.AWSKeys{ID: "A"}).Fields(""))
			}
			network.WantDialed(t, c.dialed)
		})
	}
}

func TestNodeCredentialsNeedAmbientRights(t *testing.T) {
	fake, missing := testservices.NewAWS(t), filepath.Join(t.TempDir(), "missing")
	keys, web := fake.Keys(fake.Create(home, "role/node")), fake.Create(home, "role/web")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": keys.ID, "AWS_SECRET_ACCESS_KEY": keys.Secret, "AWS_SESSION_TOKEN": keys.Token, "AWS_PROFILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": missing, "AWS_SHARED_CREDENTIALS_FILE": missing,
	} {
		t.Setenv(name, value)
	}
	t.Run("mount", func(t *testing.T) { // enginetest makes it parallel, which its parent must not be
		m := enginetest.New(t, New())
		m.Write(clientKey, values{"iam_endpoint": fake.URL, "sts_endpoint": fake.URL})
		m.Write("role/web", bound(web.ARN))
		m.Outside = remote.Node()
		m.Outside.Ambient = false
		m.Refused(fsm.Invalid, "may not use the AWS credentials of the node", engine.Write, "role/web", bound(web.ARN))
		m.Outside = nil
		m.Advises(clientKey, values{"access_key": "A"}, "needed together")
		m.Refused(fsm.Invalid, "needs both access_key and secret_key", engine.Write, "role/web", bound(web.ARN))
	})
}

func TestBadSettingsAreRefused(t *testing.T) {
	m := newTestMount(t)
	const id = "5b0f1c9e-6d0a-4c57-9a41-0c2f7e8d3b16"
	for _, c := range []struct {
		path string
		body values
		want string
	}{
		{"login", values{"pkcs7": "a"}, "plugin auth-aws"},
		{"role/web", values{"auth_type": "ec2"}, "plugin auth-aws"},
		{"role/web", values{"inferred_entity_type": "ec2_instance"}, "plugin auth-aws"},
		{"role/web", bound("arn:aws-iso:iam::"+home+":role/a", "*"), "a wildcard starts with arn:"},
		{"role/web", bound("arn:aws:sts::" + home + ":assumed-role/web/i-1"), "want the ARN of an IAM role"},
		{"role/web/import", values{}, "role_id"},
		{"role/web/import", values{"role_id": id, "bound_iam_principal_arn": []string{m.web.ARN}}, "want 1 unique IDs"},
		{"config/rotate-root", nil, "does not rotate"},
		{clientKey, values{"rotation_period": time.Hour}, "does not rotate"},
		{clientKey, values{"role_arn": m.web.ARN}, "not supported"},
		{clientKey, values{"sts_endpoint": "ftp://a"}, "sts_endpoint"},
		{clientKey, values{"sts_region": "a/b"}, "sts_region"},
		{clientKey, values{"iam_server_id_header_value": "a\nb"}, "one line"},
		{clientKey, values{"allowed_sts_header_values": []string{"a b"}}, "not the name of a header"},
	} {
		m.Refused(fsm.Invalid, c.want, engine.Write, c.path, c.body)
	}
	m.wantActions()
	m.Write(clientKey, values{"iam_server_id_header_value": "ours"})
	m.Advises("role/web", bound("arn:aws:iam::*:role/*"), "only a final *")
	for _, arn := range []string{"arn:aws:sts::" + home + ":assumed-role/web/*", "arn:aws:iam::" + home + ":assumed-role/*"} {
		m.Advises("role/web", bound(arn), "not with that of a session")
	}
	m.Advises("role/web", bound("arn:aws:iam::"+home+":role/assumed-role/*"))
	m.Advises("role/a", values{"bound_iam_principal_arn": []string{m.web.ARN}, "resolve_aws_unique_ids": false}, "without its path")
	m.Advises(accountPrefix+foreign, values{"sts_role": m.web.ARN}, "not the ARN of an IAM role in the account")
}

func TestRoleWithoutAServerIDGetsAdvice(t *testing.T) {
	m := newTestMount(t)
	m.Advises("role/web", bound(shop), "no iam_server_id_header_value")
	m.Write(clientKey, values{"iam_server_id_header_value": "ours"})
	m.Advises("role/web", bound(shop))
	m.Must(engine.Delete, clientKey, nil)
	m.Advises("role/new", bound(shop), "no iam_server_id_header_value")
}

func TestAmbiguousRequestsAreNotSent(t *testing.T) {
	m := newTestMount(t)
	m.Write(clientKey, values{"iam_server_id_header_value": "ours\r\n"})
	for name, change := range map[string]func(h http.Header){
		"second list of signed headers": func(h http.Header) { h["Authorization"][0] += ", SignedHeaders=host" },
		"second signature":              func(h http.Header) { h.Add("Authorization", h.Get("Authorization")) },
		"signature in another case":     func(h http.Header) { h["authorization"] = h["Authorization"] },
		"other service": func(h http.Header) {
			h["Authorization"][0] = strings.Replace(h["Authorization"][0], "/sts/", "/iam/", 1)
		},
		"host as the region": func(h http.Header) {
			h["Authorization"][0] = strings.Replace(h["Authorization"][0], "us-east-1", "a.example#", 1)
		},
		"line break": func(h http.Header) { h.Set("Content-Type", "a\r\nAccept: application/json") },
		"long value": func(h http.Header) { h.Set("User-Agent", strings.Repeat("a", maxFieldSize)) },
	} {
		l := testservices.NewAWSLogin().With(serverIDHeader, "ours").Sign(m.aws.Keys(m.web))
		m.Login(l.Fields("web"))
		m.aws.Requests()
		change(l.Header)
		t.Log(name)
		m.Refused(fsm.Invalid, "iam_request_headers", engine.Write, "login", l.Fields("web"))
		m.wantActions()
	}
}

func FuzzSignedRequest(f *testing.F) {
	l := testservices.NewAWSLogin().With(serverIDHeader, "ours").Sign(testservices.AWSKeys{ID: "A"})
	headers, _ := base64.StdEncoding.DecodeString(values(l.Fields("")).Text("iam_request_headers"))
	f.Add(l.URL, l.Body, string(headers))
	f.Add(l.URL+"?Action=a", l.Body+"&Action=b", `{"a":[1,2]}`)
	f.Fuzz(func(t *testing.T, address, body, headers string) {
		l := testservices.AWSLogin{Method: "POST", URL: address, Body: body}
		v := l.Fields("")
		v["iam_request_headers"] = headers
		r, err := parseSignedRequest(v, &clientConfig{ServerID: "ours"})
		if err != nil {
			return
		}
		form, _ := url.ParseQuery(r.body)
		if form.Del("Version"); form.Encode() != "Action=GetCallerIdentity" || r.header.Get(serverIDHeader) != "ours" {
			t.Errorf("accepted %+v", r)
		}
		for name, all := range r.header {
			if len(all) != 1 || name != "Authorization" && !slices.Contains(listedHeaders, name) {
				t.Errorf("accepted the header %s: %q", name, all)
			}
		}
	})
}

func FuzzCaller(f *testing.F) {
	const answer = "<GetCallerIdentityResponse><GetCallerIdentityResult><Arn>arn:aws:iam::" + home + ":user/a</Arn>" +
		"<UserId>AIDA1</UserId><Account>" + home + "</Account></GetCallerIdentityResult></GetCallerIdentityResponse>"
	for _, seed := range []string{answer, `<?xml version="1.0"?>` + answer, `"` + answer, answer + "x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body string) {
		who, err := parseCaller([]byte(body))
		if err != nil {
			return
		}
		text := strings.TrimSpace(body)
		again, err := parseARN(who.canonicalARN())
		if text[0] != '<' || !strings.HasSuffix(text, ">") || len(strings.Fields(renewalData("r", who))) != 3 ||
			err != nil || again.canonicalARN() != who.canonicalARN() {
			t.Errorf("accepted %q as %+v: %v", body, who, err)
		}
	})
}
