package awsiam

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	globalSTS      = "https://sts.amazonaws.com"
	maxAnswerSize  = 256 << 10
	defaultRetries = 3
	firstBackoff   = 50 * time.Millisecond
)

// baseURL returns a configured endpoint, which was validated when it was written, or else the fallback.
func baseURL(configured, fallback string) string {
	if base, err := remote.ParseBase(configured); err == nil {
		return base
	}
	return fallback
}

// regionalSTS returns the URL of STS in a region, or "" if its partition has no such variant.
func regionalSTS(ctx context.Context, region string, fips, dualStack bool) string {
	e, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{
		Region: &region, UseFIPS: &fips, UseDualStack: &dualStack,
	})
	if err != nil {
		return ""
	}
	return e.URI.String()
}

type endpointKey struct {
	outside       *remote.Outside
	service, base string // service is "STS" or "IAM"
}

// endpoint is a client of STS or IAM at one URL.
type endpoint struct {
	endpointKey
	client *http.Client
}

// send sends a request to an endpoint, and returns the body of a successful answer.
func (m *method) send(ctx context.Context, to endpointKey, r *signedRequest, retries int64) ([]byte, error) {
	e, ok := m.endpoints.Get(to)
	if !ok {
		client, err := to.outside.NewClient("", remote.Bounds{
			MaxBody:  maxAnswerSize,
			Redirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		})
		if err != nil {
			return nil, err
		}
		e = &endpoint{to, client}
		m.endpoints.Add(to, e)
	}
	if retries < 0 {
		retries = defaultRetries
	}
	return e.askWithRetries(ctx, r, retries)
}

func (e *endpoint) askWithRetries(ctx context.Context, r *signedRequest, retries int64) ([]byte, error) {
	for backoff := firstBackoff; ; backoff, retries = 2*backoff, retries-1 {
		body, transient, err := e.ask(ctx, r)
		if !transient || retries == 0 {
			return body, err
		}
		if !phase.Sleep(ctx, phase.Outside, backoff+rand.N(backoff)) {
			return nil, err
		}
	}
}

// ask sends a request once. transient reports that a repetition may succeed.
func (e *endpoint) ask(ctx context.Context, r *signedRequest) (body []byte, transient bool, err error) {
	method := http.MethodPost
	if r.query != "" {
		method = http.MethodGet
	}
	rq, err := http.NewRequestWithContext(ctx, method, e.base+"/", strings.NewReader(r.body))
	if err != nil {
		return nil, false, fmt.Errorf("creating a request to %s: %w", e.service, err)
	}
	rq.URL.RawQuery = r.query
	rq.Host, rq.Header = r.host, r.header.Clone()
	rq.Header["Idempotency-Key"] = nil // is not sent, but lets net/http replace a closed idle connection
	rs, err := e.client.Do(rq)
	if err == nil {
		defer rs.Body.Close()
		body, err = io.ReadAll(rs.Body)
	}
	if err != nil {
		return nil, !remote.NotAsked(err), remote.Failure(e.service, err)
	}
	mediaType, _, _ := mime.ParseMediaType(rs.Header.Get("Content-Type"))
	if rs.StatusCode == http.StatusOK && mediaType == "text/xml" {
		return body, false, nil
	}
	refusal := &refusalError{service: e.service}
	_ = xml.Unmarshal(body, refusal) // any other body leaves the code empty
	_, throttled := retry.DefaultThrottleErrorCodes[refusal.Code]
	switch {
	case rs.StatusCode >= 500 || rs.StatusCode == http.StatusTooManyRequests || throttled:
		return nil, true, engine.Unreachable("%s is overloaded or failing, and answers with status %d",
			e.service, rs.StatusCode)
	case rs.StatusCode >= 400 && refusal.Code != "":
		return nil, false, refusal
	}
	return nil, false, engine.Unreachable("%s answers with status %d, and not with the expected XML",
		e.service, rs.StatusCode)
}

// refusalError is the answer of AWS to a request that it does not accept.
type refusalError struct {
	service string
	Code    string `xml:"Error>Code"`
	Message string `xml:"Error>Message"`
}

// Error has only the first line of the message. The others may repeat the request with its session token.
func (r *refusalError) Error() string {
	line, _, _ := strings.Cut(r.Message, "\n")
	return fmt.Sprintf("%s refuses the request: %.60s: %.300s", r.service, r.Code, line)
}

// Unwrap makes the refusal a 400.
func (r *refusalError) Unwrap() error { return engine.Invalid("%s", r.Error()) }
