package migrationapi

import (
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var adoptionFields = engine.Fields{
	"address": engine.Text, "token": engine.Text, "ca_cert": engine.Text, "duration": engine.Seconds, "check_interval": engine.Seconds,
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
	if err := tryOldServer(rq, c); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	sealed, err := rq.Node.Keys.Seal([]byte(rq.Fields.Text("token")), []byte(adoption.SealContext))
	if err != nil {
		return nil, err
	}
	c.SealedToken = string(sealed)
	_, err = rq.Propose(&fsm.ConfigureAdoption{Caller: rq.CommandCaller(), Config: c})
	return nil, err
}

func stopAdoption(rq *request.Context) (*wire.Response, error) {
	if err := requireVersion(rq); err != nil {
		return nil, err
	}
	_, err := rq.Propose(&fsm.ConfigureAdoption{Caller: rq.CommandCaller()})
	return nil, err
}

func requireVersion(rq *request.Context) error {
	if !rq.Node.SupportsVersion(fsm.AdoptionVersion) {
		return apierror.BadRequest("a migration needs cluster version %d: finish the upgrade of all servers first", fsm.AdoptionVersion)
	}
	return nil
}

func decodeConfig(rq *request.Context) (fsm.AdoptionConfig, error) {
	duration := rq.Fields.Seconds("duration")
	c := fsm.AdoptionConfig{
		Address: strings.TrimRight(rq.Fields.Text("address"), "/"), CACert: rq.Fields.Text("ca_cert"),
		Until: rq.State.Now.Add(min(duration, maxDuration)), CheckInterval: defaultCheckInterval,
	}
	if rq.Fields.Has("check_interval") {
		c.CheckInterval = rq.Fields.Seconds("check_interval")
	}
	switch {
	case rq.Node.Keys == nil:
		return c, request.ErrNoKeys
	case !isSafeAddress(c.Address):
		return c, apierror.BadRequest("address: want https://HOST:PORT of the old server; tokens are sent there, so http is allowed only for loopback")
	case rq.Fields.Text("token") == "":
		return c, apierror.BadRequest("token: want a token of the old server that may look up other tokens")
	case duration <= 0 || duration > maxDuration:
		return c, apierror.BadRequest("duration: want the time for which tokens are adopted, such as 168h, and at most 366 days")
	case c.CheckInterval <= 0 || c.CheckInterval > maxCheckInterval:
		return c, apierror.BadRequest("check_interval: want a duration between 1s and 1h")
	}
	return c, requireVersion(rq)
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
func tryOldServer(rq *request.Context, c fsm.AdoptionConfig) error {
	old, err := adoption.NewOldServer(c.Address, c.CACert, rq.Fields.Text("token"), rq.Node.Now)
	if err != nil {
		return err
	}
	defer old.Close()
	self, err := old.LookupSelf(rq.Ctx)
	if err != nil {
		return err
	}
	_, isOwn := rq.FindToken(fsm.Target{Accessor: self.Accessor})
	state, _ := readState(rq.Node)
	switch {
	case self.Accessor == "" || self.NumUses != 0:
		return errors.New("token: want a service token without a limit of uses")
	case isOwn && !state.Has(self.Accessor):
		return errors.New("address: it leads to this cluster, not to the old server")
	case self.Deadline != 0 && self.Deadline < c.Until:
		return errors.New("token: it expires at " + self.Deadline.Time().Format(time.RFC3339) + ", before the adoption ends: use a longer TTL or a shorter duration")
	}
	_, err = old.LookupAccessor(rq.Ctx, self.Accessor)
	return err
}

// statusData describes the adoption.
type statusData struct {
	Active        bool       `json:"active"`
	Address       string     `json:"address"`
	Until         *time.Time `json:"until"`
	CheckInterval int64      `json:"check_interval"`
	Adopted       uint64     `json:"adopted"`
	Revoked       uint64     `json:"revoked_by_old_server"`
	LastCheck     *time.Time `json:"last_check"`
	CheckError    string     `json:"check_error"`
	IssuedAfter   *time.Time `json:"only_issued_after"`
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
	s, now := readState(rq.Node)
	return &wire.Response{MountType: "system", Data: &statusData{
		Active: s.Active(now), Address: s.Config.Address, Until: timeOrNull(s.Config.Until), CheckInterval: wire.Seconds(s.Config.CheckInterval),
		Adopted: s.Adopted, Revoked: s.Revoked, LastCheck: timeOrNull(s.Checked), CheckError: s.LastError, IssuedAfter: timeOrNull(s.Floor),
		nodeStatus: a.nodeStatus(),
	}}, nil
}

func timeOrNull(i token.Instant) *time.Time {
	if i == 0 {
		return nil
	}
	return new(i.Time())
}
