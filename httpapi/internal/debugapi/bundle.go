package debugapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const (
	defaultDuration = 30 * time.Second
	defaultInterval = 10 * time.Second
	// memberGrace is how long a member may take beyond the duration of its capture.
	memberGrace = 15 * time.Second
)

var bundleFields = monitorFields.With(engine.Fields{"interval": engine.Seconds, "targets": engine.Strings})

// Members carries captures over the links between the nodes, which need no quorum.
type Members interface {
	// HandleCaptures sets the function that answers the calls of CaptureAt at this node.
	HandleCaptures(capture func(ctx context.Context, order []byte) ([]byte, error))
	// CaptureAt passes an order to another member, and returns its answer. Unless a read barrier has confirmed the
	// caller's token, a member that has a quorum refuses.
	CaptureAt(ctx context.Context, member fsm.Server, confirmed bool, order []byte) ([]byte, error)
}

// AnswerMembers lets the other members include this node in their bundles.
func (a *API) AnswerMembers() {
	members, ok := a.Cluster.(Members)
	if !ok || a.Log == nil {
		return
	}
	members.HandleCaptures(func(ctx context.Context, text []byte) ([]byte, error) {
		var o order
		if err := json.Unmarshal(text, &o); err != nil {
			return nil, err
		}
		if err := o.validate(); err != nil {
			return nil, err
		}
		return json.Marshal(a.capture(ctx, o))
	})
}

// bundle lets all members capture at the same time, and returns their files as one archive.
func (a *API) bundle(rq *request.Context) (*wire.Response, error) {
	o, err := orderOf(rq)
	if err := cmp.Or(err, a.checkStream(rq, o.LogLevel, o.LogFormat)); err != nil {
		return nil, err
	}
	if err := rq.Input.AllowTime(o.Duration + memberGrace + wire.StreamIdleTimeout); err != nil {
		return nil, err
	}
	rq.Outcome.Waited = true
	rq.Pacer().Finish()
	ctx, release := a.untilClosing(rq.Input.HTTP.Context())
	defer release()
	index := diagnosis.BundleIndex{Start: time.Now().UTC(), Duration: o.Duration.String(), Targets: o.Targets}
	files := a.gather(ctx, o, rq.State.BarrierPassed, &index)
	if err := readmit(rq); err != nil {
		return nil, err
	}
	return &wire.Response{Stream: &wire.Stream{
		Headers: map[string]string{"Content-Type": "application/gzip"},
		Write:   func(w io.Writer) error { return diagnosis.WriteBundle(w, &index, files) },
	}}, nil
}

func orderOf(rq *request.Context) (order, error) {
	o := order{
		Duration: defaultDuration, LogLevel: cmp.Or(rq.Fields.Text("log_level"), "debug"),
		LogFormat: rq.Fields.Text("log_format"), Targets: targets,
	}
	engine.Set(rq.Fields, "seconds", &o.Duration)
	o.Interval = defaultInterval
	engine.Set(rq.Fields, "interval", &o.Interval)
	if rq.Fields.Has("targets") {
		o.Targets = strings.Split(strings.Join(rq.Fields.Strings("targets"), ","), ",")
		for i, target := range o.Targets {
			if target == "replication-status" { // Vault's target; the status has the progress of Raft
				o.Targets[i] = targetStatus
			}
		}
	}
	if err := o.validate(); err != nil {
		return o, apierror.BadRequest("%v", err)
	}
	return o, nil
}

// gather returns the files of the bundle by path, and adds the nodes to the index.
func (a *API) gather(ctx context.Context, o order, confirmed bool, index *diagnosis.BundleIndex) map[string][]byte {
	ctx, cancel := context.WithTimeout(ctx, o.Duration+memberGrace)
	defer cancel()
	st := a.Cluster.Status()
	servers := []fsm.Server{{ID: st.NodeID}} // a removed node is not among its servers
	for _, s := range st.Servers {
		if s.ID != st.NodeID {
			servers = append(servers, s)
		}
	}
	captures, files := make([]capture, len(servers)), map[string][]byte{}
	var calls sync.WaitGroup
	calls.Go(func() { captures[0] = a.capture(ctx, o) })
	for i := 1; i < len(servers); i++ {
		calls.Go(func() { captures[i] = a.captureAt(ctx, servers[i], confirmed, o) })
	}
	if o.wants(targetStatus) {
		files["diagnosis.json"] = indented(a.Diagnose(ctx))
	}
	calls.Wait()
	for i, c := range captures {
		index.AddNode(files, servers[i].ID, c.Files, c.Errors)
	}
	return files
}

func (a *API) captureAt(ctx context.Context, member fsm.Server, confirmed bool, o order) (c capture) {
	members, ok := a.Cluster.(Members)
	if !ok {
		return capture{Errors: []string{"the node that was asked cannot call its members"}}
	}
	answer, err := members.CaptureAt(ctx, member, confirmed, indented(o))
	if err == nil {
		err = json.Unmarshal(answer, &c)
	}
	if err != nil {
		return capture{Errors: []string{fmt.Sprintf("it has sent nothing: %v", err)}}
	}
	return c
}

// indented encodes a value that holds only texts, finite numbers and times of the present.
func indented(v any) []byte {
	text, _ := json.MarshalIndent(v, "", "  ")
	return append(text, '\n')
}
