package slow

import (
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	otlp "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/server"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

const (
	clientTrace = "00000000000000000000000000000001" // every ratio of the SDK would sample this ID
	clientSpan  = "00f067aa0ba902b7"
)

// span is what the tests need of an exported span.
type span struct{ node, name, trace, id, parent string }

// collector receives OTLP over HTTP.
type collector struct {
	mu    sync.Mutex
	spans []span
	raw   []byte
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var export otlp.ExportTraceServiceRequest
	body, err := io.ReadAll(r.Body)
	if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, &export) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.raw = append(c.raw, body...)
	for _, ofNode := range export.ResourceSpans {
		node := ""
		for _, a := range ofNode.Resource.Attributes {
			if a.Key == "service.instance.id" {
				node = a.Value.GetStringValue()
			}
		}
		for _, s := range ofNode.ScopeSpans[0].Spans {
			c.spans = append(c.spans, span{
				node, s.Name, hex.EncodeToString(s.TraceId), hex.EncodeToString(s.SpanId), hex.EncodeToString(s.ParentSpanId),
			})
		}
	}
}

// traceRequests runs a development cluster, sends requests with secrets and a traceparent to a follower, and stops
// the cluster, which flushes its spans.
func traceRequests(t *testing.T, nodes int, variables map[string]string) (c *collector, secrets []string) {
	c = new(collector)
	receiver := httptest.NewServer(c)
	defer receiver.Close()
	variables["OTEL_EXPORTER_OTLP_ENDPOINT"], variables["TMPDIR"] = receiver.URL, t.TempDir()
	env, ready, ended := cmdtest.Env(variables), make(chan struct{}), make(chan error, 1)
	var node grovetest.Node
	var root string
	env.DevMultiplier = float64(nodes) // a single node has no election to lose
	env.OnReady = func(urls []string, token string) {
		node.URL, root = urls[len(urls)-1], token
		close(ready)
	}
	command := server.NewCommand(env)
	command.SetArgs([]string{"--dev", "--dev-listen-address=127.0.0.1:0", "--dev-nodes=" + strconv.Itoa(nodes)})
	ctx, stop := context.WithCancel(t.Context())
	go func() { ended <- command.ExecuteContext(ctx) }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatalf("starting the server: %v", err)
	}
	defer func() { stop(); <-ended }()
	header := http.Header{
		"Traceparent": {"00-" + clientTrace + "-" + clientSpan + "-01"}, "Tracestate": {"a=MARKED"}, "Baggage": {"a=MARKED"},
		"User-Agent": {"MARKED"},
	}
	var created grovetest.Response
	poll.Until(t, "a token is created", func() bool {
		created, _ = node.CallWithHeader(ctx, "POST", "auth/token/create", root, header, obj{"meta": obj{"a": "MARKED"}})
		return created.Status == http.StatusOK
	})
	id, accessor := created.Text("auth", "client_token"), created.Text("auth", "accessor")
	for _, path := range []string{
		"secret/data/MARKED", "sys/grove/tokens/" + accessor, "auth/token/lookup/" + id, "sys/leases/revoke/MARKED?a=MARKED",
	} {
		if _, err := node.CallWithHeader(ctx, "PUT", path, root, header, obj{"data": obj{"MARKED": "MARKED"}}); err != nil {
			t.Fatal(err)
		}
	}
	return c, []string{"MARKED", root, id, accessor}
}

func TestOneTraceLeadsFromTheClientToTheLeader(t *testing.T) {
	t.Parallel()
	c, secrets := traceRequests(t, 3, map[string]string{})
	// chainOf returns the names from the client down to s, and the number of nodes on that way.
	chainOf := func(s span) (names string, nodes int) {
		for nodes = 1; s.parent != clientSpan; {
			i := slices.IndexFunc(c.spans, func(p span) bool { return p.id == s.parent && p.trace == clientTrace })
			if i < 0 {
				return "", 0
			} else if c.spans[i].node != s.node {
				nodes++
			}
			names, s = " > "+s.name+names, c.spans[i]
		}
		return s.name + names, nodes
	}
	const want = "POST /v1/auth/token/create > forward > commit > disk"
	if !slices.ContainsFunc(c.spans, func(s span) bool { names, nodes := chainOf(s); return names == want && nodes == 2 }) {
		t.Errorf("got the spans %v, want %s on two nodes", c.spans, want)
	}
	for _, secret := range secrets {
		if strings.Contains(string(c.raw), secret) {
			t.Errorf("a span contains %s", secret)
		}
	}
}

func TestClientCannotForceATrace(t *testing.T) {
	t.Parallel()
	for name, variables := range map[string]map[string]string{
		"a tiny ratio": {"OTEL_TRACES_SAMPLER": "parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG": "1e-15"},
		"disabled":     {"OTEL_SDK_DISABLED": "true"},
		"invalid":      {"OTEL_TRACES_SAMPLER": "sometimes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c, _ := traceRequests(t, 1, variables); len(c.raw) > 0 {
				t.Errorf("got the spans %v, want none", c.spans)
			}
		})
	}
}
