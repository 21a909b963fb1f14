package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/helpapi"
	"github.com/tokengrove/grove/httpapi/internal/approvalapi"
	"github.com/tokengrove/grove/httpapi/internal/combinedapi"
	"github.com/tokengrove/grove/httpapi/internal/customerapi"
	"github.com/tokengrove/grove/httpapi/internal/debugapi"
	"github.com/tokengrove/grove/httpapi/internal/diagnoseapi"
	"github.com/tokengrove/grove/httpapi/internal/hostingapi"
	"github.com/tokengrove/grove/httpapi/internal/incidentapi"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/internal/namespaceapi"
	"github.com/tokengrove/grove/httpapi/internal/slowapi"
	"github.com/tokengrove/grove/httpapi/kvapi"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/migrationapi"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
	"github.com/tokengrove/grove/httpapi/usageapi"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// router is the http.Handler of the API. It finds the route of a request and starts its pipeline.
type router struct {
	node        *request.Node
	store       Store
	state       request.Cluster // the handle of store for all code outside of this package
	cluster     Cluster
	replica     replicaStatus
	nodeID      func() string
	health      Health // may be nil
	limits      limits
	maxStaleAge time.Duration // of the state that serves a stale read
	local       localAnswers
	// static holds the paths without variables, which avoids the linear search of patterns.
	static        map[string]staticRoute
	patterns      *mux.Router
	patternRoutes []patternRoute // in the order of patterns
	// patternStarts holds the first segments of the patterns. A path that starts with none of them
	// skips the patterns, and goes to the handler mounted.
	patternStarts []string
	mounted       http.Handler // serves the paths of mounts
	rates         *quotaapi.Limiter
	clusterAPI    *clusterapi.API
	tracer        phase.Tracer // nil while tracing is off
	running       runningRequests
	unaudited     unauditedRequests
	checks        http.Handler // sys/grove/authorize and the paths below it
}

type patternRoute struct {
	matches mux.MatcherFunc
	route   *request.Route
}

type staticRoute struct {
	handler                   http.Handler
	unauthenticated, streamed bool
	route                     *request.Route // nil for combined requests
}

// New returns the handler of the whole API, which is a Handler.
func New(cfg Config) (http.Handler, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	state := request.NewCluster(cfg.Store, cfg.History)
	if missing := state.MissingMethods(); len(missing) > 0 {
		cfg.Logger.Warn("the store lacks optional methods: a wrapper of cluster.Node must forward them",
			"missing", strings.Join(missing, "; "))
	}
	node := state.Node
	node.Keys, node.Audit, node.Archive = cfg.Keys, cfg.Audit, cfg.Archive
	node.Log, node.Now, node.Rand = cfg.Logger, cfg.Now, cfg.Rand
	node.DefaultTTL, node.MaxTTL = cfg.DefaultTTL, cfg.MaxTTL
	ro := &router{
		node: node, store: cfg.Store, state: state, cluster: cfg.Cluster, limits: newLimits(cfg.Limits),
		maxStaleAge: cfg.Limits.StaleAge, replica: replicaStatusOf(cfg.Cluster),
		nodeID: sync.OnceValue(func() string { return cfg.Cluster.Status().NodeID }),
	}
	_, node.StoreHasClock = cfg.Store.(interface{ Now() time.Time })
	node.MemoryLimit = cfg.Limits.Memory
	node.WaitMemory = limit.NewBodyMemory(cfg.Limits.Memory / waitMemoryShare)
	node.BodyMemory = ro.limits.bodyMemory
	node.LimitACLCache(int(min(cfg.Limits.Memory/aclCacheShare, maxACLCache)))
	cluster := &clusterapi.API{
		Cluster: cfg.Cluster, Trust: cfg.Trust, Autopilot: cfg.Autopilot, Snapshots: cfg.Snapshots,
		Genesis: cfg.Genesis, Version: cfg.Version, LoginRates: ro.limits.loginRates,
		CertificateEnds: cfg.CertificateEnds,
		Seals:           cfg.Seals,
		Voters:          cfg.Voters,
		Prober:          cfg.Prober,
		Archive:         cfg.Archive,
		UnsealKeys:      cfg.UnsealKeys, SealNode: cfg.SealNode, ImpliesSeal: cfg.ImpliesSeal, Ceremonies: cfg.Ceremonies,
		SealAPI:          cfg.SealAPI,
		CanAnswerLocally: ro.canAnswerLocally,
		Admission:        cfg.Admission, WrongKeys: limit.NewRate(clusterapi.WrongKeyRate),
		RootGeneration: clusterapi.RootGeneration{
			KeyFile: cfg.RootKeyFile, SealKey: cfg.SealRootKey, WriteFile: cfg.WriteRootKey,
		},
	}
	ro.local.offered = cfg.LocalAnswers
	node.SlowRequests, ro.tracer = slowapi.NewLog(cfg.Cluster, cfg.SlowRequest, ro.reportWaiting), cfg.Tracer
	ro.rates = quotaapi.NewLimiter(state, cfg.Peers)
	ro.clusterAPI, ro.health = cluster, cfg.Health
	node.RateLimits = ro.rates
	migration := migrationapi.New(state)
	node.Adopter = migration
	var diagnosis diagnoseapi.Metrics
	cluster.Metrics = metric.New(func(yield func(metric.Metric)) {
		cluster.CollectMetrics(state, yield)
		diagnosis.Collect(state, cfg.Cluster, yield)
		migration.CollectMetrics(yield)
		ro.rates.CollectMetrics(yield)
		slowapi.CollectMetrics(node.SlowRequests, yield)
		collectGateMetrics(node, yield)
		ro.collectRequestMetrics(yield)
		yield(metric.Metric{ID: metric.LocalAnswers, Value: float64(ro.local.count.Load())})
		quotaapi.CollectLeaseCountMetrics(state, yield)
		usageapi.CollectMetrics(state, yield)
		incidentapi.CollectMetrics(state, yield)
		namespaceapi.CollectMetrics(state, yield)
		hostingapi.CollectMetrics(state.Root(), cfg.Engines.Plugins.Status(), yield)
		customerapi.CollectMetrics(state.Root(), yield)
		approvalapi.CollectMetrics(state.Root(), yield)
	})
	node.Engines = mounts.Compile(cfg.Engines.Methods, cfg.Engines.Secrets, cfg.Version, cluster.Metrics)
	node.Engines.Sealer, node.Engines.Scheduler = cfg.Engines.Sealer, ro.limits.scheduler
	node.Engines.Outside, node.Engines.Plugins = cmp.Or(cfg.Engines.Outside, remote.Node()), cfg.Engines.Plugins
	node.Engines.Layouts = cfg.shareLayouts()
	mounts.SetLockouts(&node.Engines, cfg.Engines.Lockouts)

	closing := context.Background()
	if cfg.Events != nil {
		closing = cfg.Events.Context()
		cfg.Events.DescribeOwners(state.Owner)
		cfg.Events.DescribeNamespaces(state.NamespacePath)
		cfg.Events.UseCalendarOf(state)
	}
	mounts.AddLeaseless(&node.Engines, cfg.Engines.Leaseless, cluster.Metrics)
	mounts.AddPlugins(&node.Engines, cfg.Engines.PluginHost, cluster.Metrics)
	kv := kvapi.New(closing)
	kv.Memory = cfg.Limits.Memory
	kv.Register(&node.Engines, cluster.Metrics)
	node.Engines.SampleMount, cluster.SecretWaits = cfg.Engines.SampleMount, kv.Waits

	search := &searchapi.API{
		Events:      cfg.Events,
		Memory:      cfg.Limits.Memory,
		HolderSlots: limit.NewSharedSlots(maxConcurrentLists, maxConcurrentLists, maxWaitingDryRuns, maxListWait),
	}
	debugging := &debugapi.API{
		Log: cfg.Log, Configuration: cfg.Configuration, Cluster: cfg.Cluster, Metrics: cluster.Metrics,
		Running: ro.describeRunning, Diagnose: diagnoseapi.For(state, cfg.Cluster), Closing: closing,
		SlowRequests: node.SlowRequests,
	}
	routes := routeTable(cluster, search, migration, debugging, ro.limits.requestSlots)
	node.CanonicalPaths = request.CompileCanonicalPaths(routes)
	node.MaskTokens = maskTokens
	node.CheckOwnJWT = oauthapi.LoginCheck()
	node.LintRoutes = request.DescribeRoutes(slices.Concat(routes, combinedapi.Routes()))
	ro.register(routes, cluster.Metrics)
	if cfg.Audit != nil {
		cfg.Audit.MaskStoredTokens(ro.maskStoredToken)
	}
	debugging.AnswerMembers()
	return Handler{ro.limitBodyMemory(ro), ro}, nil
}

func (ro *router) register(routes []request.Route, metrics *metric.Registry) {
	ro.static, ro.patterns = map[string]staticRoute{}, mux.NewRouter().SkipClean(true)
	for i := range routes {
		rt := &routes[i]
		path, h := "/v1/"+rt.Path, ro.routeHandler(rt, metrics)
		if rt.Path == metricsPath {
			h = ro.withPublicMetrics(h, *rt, metrics)
		}
		if strings.Contains(path, "{") {
			matches := patternMatcher(path)
			ro.patterns.MatcherFunc(matches).Handler(h)
			ro.patternRoutes = append(ro.patternRoutes, patternRoute{matches, rt})
			if start := "/v1/" + rt.Path[:strings.IndexAny(rt.Path, "/{")]; !slices.Contains(ro.patternStarts, start) {
				ro.patternStarts = append(ro.patternStarts, start)
			}
		} else {
			ro.static[path] = staticRoute{h, rt.Entrance.IsOpen(), rt.Has(request.Streamed), rt}
		}
	}
	ro.static["/v1/"+combinedapi.Path] = staticRoute{handler: ro.combinedHandler(metrics), unauthenticated: true}
	ro.mounted = ro.routeHandler(nil, metrics)
	ro.patterns.PathPrefix("/v1/").Handler(ro.mounted)
	ro.checks = ro.checkHandler(metrics)
	ro.patterns.NotFoundHandler = http.NotFoundHandler()
}

// routeOf returns the route of the table that serves a path below /v1/, or nil.
func (ro *router) routeOf(path string) *request.Route {
	if rt := ro.static["/v1/"+path].route; rt != nil {
		return rt
	}
	r := &http.Request{URL: &url.URL{Path: "/v1/" + path}}
	for _, p := range ro.patternRoutes {
		if p.matches(r, new(mux.RouteMatch)) {
			return p.route
		}
	}
	return nil
}

// patternMatcher returns the matcher for a path with variables. It first compares the text before the
// first variable, which is cheap, because every login is tested against all patterns. The regexp is
// compiled when the first request matches that text.
func patternMatcher(path string) mux.MatcherFunc {
	literal, _, _ := strings.Cut(path, "{")
	compiled := sync.OnceValue(func() *mux.Route { return mux.NewRouter().Path(path) })
	return func(r *http.Request, match *mux.RouteMatch) bool {
		return strings.HasPrefix(r.URL.Path, literal) && compiled().Match(r, match)
	}
}

// ServeHTTP sets the common headers, validates the path and dispatches the request.
func (ro *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	wire.SetCommonHeaders(w.Header(), r.URL.Path)
	defer ro.recoverPanic(w, r)
	if !printable(r.URL.Path) {
		ro.writeError(w, errUnprintable)
		return
	}
	if r.URL.RawQuery != "" && !isGatewayPath(r.URL.Path) { // the query of a gateway is that of its application
		if err := field.CheckQuery(r.URL.RawQuery); err != nil {
			ro.writeError(w, apierror.From(err))
			return
		}
	}
	if wire.IsCheckPath(r.URL.Path) {
		ro.checks.ServeHTTP(w, r)
		return
	}
	if to := cleanRedirect(r.URL); to != "" && !ro.hasSlashesInData(r) {
		ro.answerUncleanPath(w, r, to)
		return
	}
	inside, err := ro.resolveNamespace(r)
	if err != nil {
		ro.writeError(w, apierror.From(err))
		return
	}
	r = inside
	if helpapi.Requested(r) {
		r = helpapi.Redirect(r)
	}
	if strings.HasPrefix(r.URL.Path, "/"+request.WellKnown) && ro.routeOf(r.URL.Path[1:]) != nil {
		r.URL.Path = "/v1" + r.URL.Path
	}
	// Lists are routed with a trailing slash. Unauthenticated routes have no lists.
	next := ro.static[r.URL.Path]
	op, _, err := parseOperation(r)
	isList := err == nil && op == acl.List
	if isList && !next.unauthenticated && !strings.HasSuffix(r.URL.Path, "/") {
		r.URL.Path += "/"
		next = ro.static[r.URL.Path]
	}
	switch {
	case next.handler != nil:
		next.handler.ServeHTTP(w, r)
	case ro.matchesNoPattern(r.URL.Path):
		ro.mounted.ServeHTTP(w, r)
	default:
		ro.patterns.ServeHTTP(w, r)
	}
}

// matchesNoPattern reports whether a path of the API can skip the linear search of the patterns.
func (ro *router) matchesNoPattern(path string) bool {
	return strings.HasPrefix(path, "/v1/") &&
		!slices.ContainsFunc(ro.patternStarts, func(start string) bool { return strings.HasPrefix(path, start) })
}

// recoverPanic turns a panic into a 500, unless the handler aborted the connection on purpose.
func (ro *router) recoverPanic(w http.ResponseWriter, r *http.Request) {
	if e := recover(); e == http.ErrAbortHandler {
		panic(e)
	} else if e != nil {
		ro.node.Log.Error("panic in a handler", "path", r.URL.Path, "panic", e, "stack", string(debug.Stack()))
		ro.writeError(w, apierror.New(http.StatusInternalServerError, "internal error"))
	}
}

// routeHandler returns the handler that serves and times the requests for a route. A nil route
// stands for all paths outside the table; these are timed by the type of their mount.
func (ro *router) routeHandler(rt *request.Route, metrics *metric.Registry) http.Handler {
	routeTimer := metrics.RouteTimer(routeLabel(rt))
	recycles := rt != nil && client.CombinedMethod(rt.Path) != ""
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		begin := time.Now()
		p := ro.newPipeline(w, r, rt)
		p.startTiming(begin)
		rq := p.rq
		if recycles {
			defer p.recycle()
		}
		ro.running.enter(&p.running, rq, rt, begin)
		defer ro.running.leave(&p.running)
		defer p.releaseListSlot()
		defer rq.Pacer().Finish()
		defer rq.Memory().Release()
		if mountview.HasDotDot(rq.Path) {
			p.route = nil
		}
		rs, err := p.serve()
		rs, err = p.confirmServing(p.awaitLocalWrite(rs, err))
		timer := routeTimer
		if rt == nil && rq.Mount != nil && rq.Mount.Engine != nil {
			timer = rq.Mount.Engine.Timer
		}
		p.deliverAndObserve(w, rs, err, timer)
	})
}

// combinedHandler returns the handler that serves and times combined requests. Each part is also timed
// under its own route.
func (ro *router) combinedHandler(metrics *metric.Registry) http.HandlerFunc {
	timer, pool := metrics.RouteTimer(combinedapi.Path), combinedapi.NewWorkerPool()
	return func(w http.ResponseWriter, r *http.Request) {
		begin, status := time.Now(), http.StatusOK
		if err := combinedapi.Serve(ro.state, ro, pool, w, r); err != nil {
			e := apierror.From(err)
			ro.writeError(w, e)
			status = e.Status
		}
		timer.ObserveWait(status, time.Since(begin))
	}
}

func collectGateMetrics(node *request.Node, yield func(metric.Metric)) {
	for gate := range request.Gates {
		yield(metric.Metric{
			ID: metric.GateRefusals, LabelValue: gate.String(), Value: float64(node.GateRefusals(gate)),
		})
	}
}

// routeLabel returns the metric label of a route: its path up to the first variable.
func routeLabel(rt *request.Route) string {
	if rt == nil {
		return "none"
	}
	path, _, _ := strings.Cut(rt.Path, "{")
	return strings.Trim(path, "/")
}

var errUnprintable = apierror.New(http.StatusBadRequest, "the path has a character that cannot be printed, "+
	"such as a control character: names consist of letters, digits, punctuation, symbols and plain spaces")
