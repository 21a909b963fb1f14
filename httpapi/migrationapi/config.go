package migrationapi

import (
	"crypto/rand"
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var connectionFeature = request.Feature{Name: "namespace and client_cert", Plural: true, Since: fsm.MigrationVersion}

var adoptionFields = engine.Fields{
	"address": engine.Text, "token": engine.Text, "ca_cert": engine.Text, "duration": engine.Seconds,
	"check_interval": engine.Seconds,
	"namespace":      engine.Text, "client_cert": engine.Text, "client_key": engine.Text,
}

const (
	maxDuration          = 366 * 24 * time.Hour
	defaultCheckInterval = time.Minute
	maxCheckInterval     = time.Hour
)

func startAdoption(rq *request.Context) (*wire.Response, error) {
	c, err := decodeConfig(rq)
	if err != nil {
		return nil, err
	}
	credentials := adoption.Credentials{Token: rq.Fields.Text("token"), ClientKey: rq.Fields.Text("client_key")}
	if err := tryOldServer(rq, c, credentials); err != nil {
		if c.Namespace != "" && errors.Is(err, adoption.ErrInternal) { // OpenBao's answer to a token of a parent
			return nil, apierror.BadRequest("%v: make the token in the namespace %q, not in a parent", err, c.Namespace)
		}
		return nil, apierror.BadRequest("%v", err)
	}
	if err := credentials.SealInto(&c, rq.Node.Keys); err != nil {
		return nil, err
	}
	if !holdFeature.Missing(rq.Node) {
		if err := rememberRevocations(rq); err != nil {
			return nil, err
		}
	}
	if state, now := readState(rq.Scope()); !state.Active(now) && state.Hold.Unswept != 0 {
		rq.Advise("The revocations of many tokens that were made before this start end nothing at the old server. " +
			"Their matches are barred, and tokens that may descend from them are held: see `grove migrate status`")
	}
	return nil, rq.Commit(&fsm.ConfigureAdoption{Caller: rq.CommandCaller(), Config: c})
}

var (
	stopFields    = engine.Fields{"detach": engine.Boolean}
	detachFeature = request.Feature{Name: "detach", Since: fsm.MigrationVersion}
)

func stopAdoption(rq *request.Context) (*wire.Response, error) {
	detach := rq.Fields.Boolean("detach")
	if detach && detachFeature.Missing(rq.Node) {
		return nil, detachFeature.Refusal()
	}
	state, now := readState(rq.Scope())
	if state.Active(now) && state.Adopted > 0 {
		rq.Advise("Renewals no longer extend adopted tokens, except for periodic ones of the token store: "+
			"%sdependents lists them", basePath)
	}
	if !detach && state.HasAttachedChildren(now) {
		rq.Advise(childrenStayAttached)
	}
	if state.Hold.Suspects != 0 || state.Hold.HasFailedHolders() {
		rq.Advise(suspectsStay)
	}
	return nil, rq.Commit(&fsm.ConfigureAdoption{Caller: rq.CommandCaller(), Detach: detach})
}

func decodeConfig(rq *request.Context) (fsm.AdoptionConfig, error) {
	duration := rq.Fields.Seconds("duration")
	c := fsm.AdoptionConfig{
		Address: strings.TrimRight(rq.Fields.Text("address"), "/"), CACert: rq.Fields.Text("ca_cert"),
		Until: rq.State.Now.Add(min(duration, maxDuration)), CheckInterval: defaultCheckInterval,
		Namespace: strings.Trim(rq.Fields.Text("namespace"), "/"), ClientCert: rq.Fields.Text("client_cert"),
	}
	engine.Set(rq.Fields, "check_interval", &c.CheckInterval)
	switch {
	case rq.Node.Keys == nil:
		return c, request.ErrNoKeys
	case !isSafeAddress(c.Address):
		return c, apierror.BadRequest("address: want https://HOST:PORT of the old server; tokens are sent there, " +
			"so http is allowed only for loopback")
	case c.Namespace+c.ClientCert != "" && connectionFeature.Missing(rq.Node):
		return c, connectionFeature.Refusal()
	case rq.Fields.Text("token") == "":
		return c, apierror.BadRequest("token: want a token of the old server that may look up other tokens")
	case duration <= 0 || duration > maxDuration:
		return c, apierror.BadRequest("duration: want the time for which tokens are adopted, such as 168h, " +
			"and at most 366 days")
	case c.CheckInterval <= 0 || c.CheckInterval > maxCheckInterval:
		return c, apierror.BadRequest("check_interval: want a duration between 1s and 1h")
	}
	return c, nil
}

func isSafeAddress(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(address, "?#") {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname()) // a name gives the zero address
	return u.Scheme == "https" || u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost")
}

// tryOldServer verifies that the token can do its work until the end of the adoption.
func tryOldServer(rq *request.Context, c fsm.AdoptionConfig, credentials adoption.Credentials) error {
	old, err := adoption.NewOldServer(c, credentials, adoption.Clock{Now: rq.Node.Now, Store: rq.Cluster()})
	if err != nil {
		return err
	}
	defer old.Close()
	ctx, cancel := rq.Outbound().Context()
	defer cancel()
	self, err := old.LookupSelf(ctx)
	if err != nil {
		return err
	}
	_, isOwn := rq.Tokens().Find(fsm.Target{Accessor: self.Accessor})
	state, _ := readState(rq.Scope())
	switch {
	case self.Accessor == "" || self.NumUses != 0:
		return errors.New("token: want a service token without a limit of uses")
	case isOwn && !state.Has(self.Accessor):
		return errors.New("address: it leads to this cluster, not to the old server")
	case self.Deadline != 0 && self.Deadline < c.Until:
		return errors.New("token: it expires at " + rq.Clock().Time(self.Deadline).Format(time.RFC3339) +
			", before the adoption ends: use a longer TTL or a shorter duration")
	}
	if err := checkSource(ctx, rq.Cluster(), old); err != nil {
		return err
	}
	if _, err := old.LookupAccessor(ctx, self.Accessor); err != nil {
		return err
	}
	if _, _, err := old.Policy(ctx, policy.Default); errors.Is(err, adoption.ErrForbidden) {
		rq.Advise("%v", errPoliciesHidden)
	}
	nobody := adoption.Revocation{Accessor: token.Accessor(rand.Text())}
	if errors.Is(old.Revoke(ctx, nobody), adoption.ErrForbidden) {
		rq.Advise("The token for the old server may not use auth/token/revoke-accessor, " +
			"so after a revocation in Grove, no token with a parent is adopted until you repeat it there")
	}
	return nil
}

// statusData describes the adoption.
type statusData struct {
	Active         bool       `json:"active"`
	Address        string     `json:"address"`
	Until          *time.Time `json:"until"`
	CheckInterval  int64      `json:"check_interval"`
	Adopted        uint64     `json:"adopted"`
	Revoked        uint64     `json:"revoked_by_old_server"`
	LastCheck      *time.Time `json:"last_check"`
	CheckError     string     `json:"check_error"`
	IssuedAfter    *time.Time `json:"only_issued_after"`
	Hold           bool       `json:"hold"`
	ClusterVersion uint32     `json:"cluster_version"`
	nodeStatus
}

// nodeStatus holds the experience of one node since its start.
type nodeStatus struct {
	Attempts    map[string]uint64 `json:"node_attempts"`
	LastProblem string            `json:"node_last_problem"`
}

func (a *API) nodeStatus() nodeStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	return nodeStatus{maps.Clone(a.attempts), a.lastProblem}
}

func (a *API) readAdoption(rq *request.Context) (*wire.Response, error) {
	s, now := readState(rq.Scope())
	if s.Config.Address == fsm.NoAdoptionAddress {
		s.Config.Address = ""
	}
	var version uint32
	rq.Cluster().View(func(v fsm.ClusterView) { version = v.ClusterVersion() })
	return wire.System(&statusData{
		Active: s.Active(now), Address: s.Config.Address, Until: wire.TimeOrNull(rq.Clock().Calendar(), s.Config.Until),
		CheckInterval: wire.Seconds(s.Config.CheckInterval),
		Adopted:       s.Adopted, Revoked: s.Revoked, LastCheck: wire.TimeOrNull(rq.Clock().Calendar(), s.Checked),
		CheckError:  s.LastError,
		IssuedAfter: wire.TimeOrNull(rq.Clock().Calendar(), s.Floor), Hold: isHeld(s, now),
		ClusterVersion: version, nodeStatus: a.nodeStatus(),
	}), nil
}
