package incidentapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// endingWait is the time for which a request works on its ending. The leader does the rest.
const endingWait = 10 * time.Second

var errNotFound = fsm.Errorf(fsm.NotFound, "%v", refusal.New(refusal.IncidentNotFound))

func incidentsOf(n request.Cluster) (all fsm.Incidents) {
	n.View(func(v fsm.ClusterView) { all = v.Incidents() })
	return all
}

func sourceOf(in *fsm.Incident) source { return source{in.Source, in.SourceName} }

func describe(rq *request.Context, in *fsm.Incident) wire.Incident {
	calendar := rq.Clock().Calendar()
	return wire.Incident{
		Name: in.Name, State: in.State(), Reason: in.Reason, Source: new(sourceOf(in)).describe(rq), Ended: in.Ended,
		ContainedAt: timeOf(calendar, in.ContainedAt), EndedAt: timeOf(calendar, in.EndedAt),
		ReleasedAt: timeOf(calendar, in.ReleasedAt), LiftedLocks: in.LiftedLocks,
	}
}

func listIncidents(rq *request.Context) (*wire.Response, error) {
	list := &wire.IncidentList{Keys: []string{}, KeyInfo: map[string]wire.Incident{}}
	for _, in := range incidentsOf(rq.Cluster()) {
		list.Keys, list.KeyInfo[in.Name] = append(list.Keys, in.Name), describe(rq, in)
	}
	return wire.System(list), nil
}

func readIncident(rq *request.Context) (*wire.Response, error) {
	in, found := incidentsOf(rq.Cluster()).Get(rq.Fields.Text("name"))
	if !found {
		return nil, errNotFound
	}
	return wire.System(new(describe(rq, &in))), nil
}

// replay answers a repeated write with the present state, because an ending goes on after its command.
func replay(rq *request.Context, _ *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return readIncident(rq)
}

func contain(rq *request.Context) (*wire.Response, error) {
	c, _, err := readCommand(rq)
	if err == nil {
		err = commit(rq, c)
	}
	return replay(rq, nil, err)
}

func end(rq *request.Context) (*wire.Response, error) {
	c, old, err := readCommand(rq)
	if err != nil {
		return nil, err
	}
	if c.End = true; !repeatsEnding(c, &old) {
		if err := commit(rq, c); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, endingWait)
	defer cancel()
	if finishEnding(ctx, rq.Cluster(), c.Name) != nil {
		rq.Warn("the credentials are refused, and the leader goes on removing them: read the incident until its state is %q",
			fsm.IncidentEnded)
	} else if in, _ := incidentsOf(rq.Cluster()).Get(c.Name); in.Ended.Total() == 0 {
		rq.Warn("no stored credential has matched: check the spelling of the source, and its time")
	}
	return describeEnding(rq, nil, nil)
}

// describeEnding answers an ending or its repeat, and says what the ending has left working.
func describeEnding(rq *request.Context, _ *fsm.Result, err error) (*wire.Response, error) {
	in, found := incidentsOf(rq.Cluster()).Get(rq.Fields.Text("name"))
	if err != nil || !found || in.Unfinished {
		return replay(rq, nil, err)
	}
	used := findUsedMounts(rq, &in.Source, token.Step{})
	left, err := findRemains(rq, &in, used)
	if err != nil {
		return nil, fsm.Errorf(fsm.OutcomeUnknown, "the incident has ended, but its remains were not counted: repeat the request")
	}
	if state, err := rq.Cluster().Freeze(); err == nil {
		if n := state.CountLocksOf(&in.Source); n > 0 {
			rq.Warn("locks that the source has set as a holder stay, because the victim may have set them: %d; "+
				"their owner or an administrator can lift them", n)
		}
	}
	used.warn(rq)
	shown := describe(rq, &in)
	if shown.StillWorking = &left.total; left.total > 0 {
		rq.Warn("the ending is incomplete, because these still work: %s", strings.Join(left.texts, "; "))
	}
	return wire.System(&shown), nil
}

// repeatsEnding is false for a closed incident, whose source may have issued further credentials.
func repeatsEnding(c *fsm.PutIncident, old *fsm.Incident) bool {
	return old.EndedAt != 0 && old.ReleasedAt == 0 && c.Source.Since == old.Source.Since &&
		slices.Equal(c.Source.Spared, old.Source.Spared)
}

func release(rq *request.Context) (*wire.Response, error) {
	return replay(rq, nil, commit(rq, &fsm.ReleaseIncident{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")}))
}

// readCommand returns the command that a request describes, and the incident that it replaces, or zero.
func readCommand(rq *request.Context) (*fsm.PutIncident, fsm.Incident, error) {
	name := rq.Fields.Text("name")
	old, found := incidentsOf(rq.Cluster()).Get(name)
	rq.Undo().MissOwner(strings.TrimSpace(rq.Fields.Text("owner")))
	s, err := readSource(rq, &old)
	switch {
	case err == errOneSource && !found:
		err = apierror.BadRequest("no incident is named %.64q yet: name its source with exactly one of "+
			"method, path, owner, accessor and token", name)
	case err == nil && s.Covers(rq.Origins().Caller()): // Apply does not see a batch token
		err = apierror.BadRequest("%v", refusal.New(refusal.IncidentCoversCaller))
	}
	return &fsm.PutIncident{
		Caller: rq.CommandCaller(), Name: name, Source: s.Source, SourceName: s.name, Replaces: old.Revision,
		Reason: cmp.Or(rq.Node.MaskTokens(rq, rq.Fields.Text("reason")), old.Reason),
	}, old, err
}

// commit returns when the local replica has applied the command.
func commit(rq *request.Context, c fsm.Command) error {
	if err := rq.Wrapper().CheckAfterRevocation(); err != nil {
		return err
	}
	r, err := rq.Propose(c)
	if err == nil && rq.Node.WaitIndex(rq.Ctx, r.Index) != nil {
		return fsm.Errorf(fsm.OutcomeUnknown, "the change was applied, but this node lags: read the incident at another one")
	}
	return err
}
