package httpapi_test

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

const scopesFile = "testdata/scopes.txt"

// declaredScopes returns the lines that scopesFile must have.
func declaredScopes(t *testing.T) map[string]bool {
	lines := map[string]bool{}
	add := func(kind, name string, scoped bool) {
		lines[kind+" "+name+" "+map[bool]string{true: "scope", false: "cluster"}[scoped]] = true
	}
	for _, rt := range slices.Concat(httpapi.RouteTable(&clusterapi.API{}, &searchapi.API{}, nil, nil), httpapi.UnlistedRoutes()) {
		add("route", rt.Path, rt.Scoped)
	}
	engines := &httpapi.NodeOf(apitest.NewBareServer(t, apitest.AllEngines).Handler).Engines
	for kind, types := range map[string]map[string]*request.EngineType{"method": engines.Methods, "engine": engines.Secrets} {
		for name, engineType := range types {
			for _, p := range engineType.Paths {
				add(kind, name+"/"+p.Route.Path, p.Route.Scoped)
			}
		}
	}
	commands, areas := fsm.Declarations()
	for name, scoped := range commands {
		add("command", name, scoped)
	}
	for name, scoped := range areas {
		add("area", name, scoped)
	}
	return lines
}

// TestScopes makes the scope of every route, command and area a decision that a review sees.
func TestScopes(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(scopesFile)
	if err != nil {
		t.Fatal(err)
	}
	declared := declaredScopes(t)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !declared[line] {
			t.Errorf("httpapi/%s has a line that the code does not declare: %s", scopesFile, line)
		}
		delete(declared, line)
	}
	if len(declared) > 0 {
		t.Errorf("if these declarations are right, add them to httpapi/%s:\n%s", scopesFile,
			strings.Join(slices.Sorted(maps.Keys(declared)), "\n"))
	}
}

func TestRequestGetsWhatItsRouteDeclares(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*request.Context, fsm.Command) (fsm.Result, error){
		"Propose":          (*request.Context).Propose,
		"ProposeFirstStep": (*request.Context).ProposeFirstStep,
		"ProposeAside": func(rq *request.Context, c fsm.Command) (fsm.Result, error) {
			return rq.ProposeAside(context.Background(), c)
		},
	}
	for _, c := range []struct {
		name        string
		route       *request.Route
		wantCluster bool
	}{
		{"before a route", nil, false},
		{"scoped route", &request.Route{Scoped: true, Ops: request.Ops{acl.Read: {}}}, false},
		{"route of the cluster", &request.Route{Ops: request.Ops{acl.Read: {}}}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := apitest.NewServer(t)
			rq := &request.Context{Ctx: t.Context(), Node: httpapi.NodeOf(s.Handler), Action: request.Action{Op: acl.Read}}
			rq.Namespace = namespace.RootNamespace()
			rq.Input.HTTP = httptest.NewRequest(http.MethodGet, "/", nil)
			if c.route != nil {
				if _, err := c.route.Resolve(rq); err != nil {
					t.Fatal(err)
				}
			}
			for name, propose := range ways {
				s.Store.Log = nil
				_, err := propose(rq, &fsm.Tick{})
				if logged := len(s.Store.Log) > 0; logged != c.wantCluster || (err == nil) != c.wantCluster {
					t.Errorf("%s of a command of the cluster: logged %t with error %v, want %t", name, logged, err, c.wantCluster)
				}
				s.Store.Log = nil
				if _, err := propose(rq, &fsm.DeleteRole{Name: "r"}); len(s.Store.Log) != 1 {
					t.Errorf("%s of a scoped command: %d commands logged with error %v, want 1", name, len(s.Store.Log), err)
				}
			}
			defer func() {
				if refusal := recover(); (refusal == nil) != c.wantCluster {
					t.Errorf("Cluster: got the refusal %v, want access: %t", refusal, c.wantCluster)
				}
			}()
			rq.Cluster()
		})
	}
}

func TestNewNamesTheMethodsThatTheStoreLacks(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	apitest.NewBareServer(t, func(c *httpapi.Config) {
		c.Store, c.Logger = struct{ httpapi.Store }{c.Store}, hclog.New(&hclog.LoggerOptions{Output: &log})
	})
	for _, want := range []string{"RecordUse (the last uses", "CountUsage with LostUsage (", "TryAuditDevice", "ProposeAll"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log of a wrapped store lacks %q: %s", want, &log)
		}
	}
	if missing := request.NewCluster(new(cluster.Node), nil).MissingMethods(); len(missing) > 0 {
		t.Errorf("cluster.Node lacks %q", missing)
	}
}
