package server

import (
	"context"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/cmd/grove/kubeapi"
	"github.com/tokengrove/grove/cmd/grove/process"
)

const (
	// labelInterval is how often a node compares its state with the labels that it has set.
	labelInterval = 500 * time.Millisecond
	// labelRetryPause follows a request that the API server has not accepted.
	labelRetryPause = 5 * time.Second
	// labelStopTimeout bounds the last request of a stopping node.
	labelStopTimeout = 2 * time.Second
)

// registrationBlock is `service_registration "kubernetes"`.
type registrationBlock struct{ Namespace, PodName string }

func (r *registrationBlock) decoder(warnings *[]string) *decoder {
	return &decoder{where: `service_registration "kubernetes"`, warnings: warnings, values: map[string]any{
		"namespace": &r.Namespace, "pod_name": &r.PodName,
	}}
}

// decodeRegistration only warns of a block that it cannot use: earlier releases ignored all of them,
// and their nodes must go on starting.
func (c *config) decodeRegistration(it item, warnings *[]string) error {
	r := new(registrationBlock)
	if it.label() != "kubernetes" {
		*warnings = append(*warnings,
			it.errorf(`service_registration %q has no effect: only "kubernetes" is supported`, it.label()).Error())
	} else if err := r.decoder(warnings).decodeBlock(it); err != nil {
		*warnings = append(*warnings, err.Error()+"; the block has no effect")
	} else {
		c.Registration = r
	}
	return nil
}

// podState is what the labels of a pod say about its node.
type podState struct{ initialized, sealed, active bool }

// labelCharacters matches what a value of a label must not contain.
var labelCharacters = regexp.MustCompile(`[^A-Za-z0-9._-]`)

// labels returns the labels that the charts of Vault and OpenBao select.
func (s podState) labels(version string) map[string]string {
	version = labelCharacters.ReplaceAllString(version, "-")
	labels := map[string]string{}
	for _, product := range []string{"vault-", "openbao-"} {
		maps.Copy(labels, map[string]string{
			product + "active":       strconv.FormatBool(s.active),
			product + "initialized":  strconv.FormatBool(s.initialized),
			product + "sealed":       strconv.FormatBool(s.sealed),
			product + "perf-standby": "false",
			product + "version":      strings.TrimRight(version[:min(len(version), 63)], "._-"),
		})
	}
	return labels
}

// podLabeler keeps the labels of the node's pod current. A failure never stops the node.
type podLabeler struct {
	api     kubeapi.Client
	pod     registrationBlock
	version string
	log     hclog.Logger
	state   func() podState
}

// run labels the pod until ctx ends, and then marks it as sealed and not active.
func (l *podLabeler) run(ctx context.Context) {
	var set *podState
	failure := ""
	for ctx.Err() == nil {
		pause := labelInterval
		if state := l.state(); set == nil || *set != state {
			if err := l.label(ctx, state); err == nil {
				set, failure = &state, ""
			} else if set, pause = nil, labelRetryPause; err.Error() != failure && ctx.Err() == nil {
				failure = err.Error()
				l.log.Warn("service_registration failed and goes on trying; "+
					"the service account needs the verb patch on its pod", "error", err)
			}
		}
		task.Sleep(ctx, pause)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), labelStopTimeout)
	defer cancel()
	if err := l.label(ctx, podState{initialized: l.state().initialized, sealed: true}); err != nil {
		l.log.Warn("service_registration cannot mark this pod as stopped", "error", err)
	}
}

func (l *podLabeler) label(ctx context.Context, s podState) error {
	return l.api.LabelPod(ctx, l.pod.Namespace, l.pod.PodName, s.labels(l.version))
}

// registerService labels the pod from now until ctx ends or stop is called. The pod counts as sealed
// while node is not set.
func (c *config) registerService(
	ctx context.Context, env *process.Env, log hclog.Logger, node *atomic.Pointer[cluster.Node],
) (stop func()) {
	if c.Registration == nil {
		return func() {}
	}
	pod := *c.Registration
	if pod.Namespace == "" || pod.PodName == "" {
		log.Warn("service_registration has no effect: set namespace and pod_name, " +
			"or GROVE_K8S_NAMESPACE and GROVE_K8S_POD_NAME")
		return func() {}
	}
	l := &podLabeler{api: kubeapi.InCluster(env.Getenv), pod: pod, version: apiVersion + "+grove." + env.Version,
		log: log, state: func() podState {
			n := node.Load()
			if n == nil {
				return podState{initialized: pki.SealType(c.Storage.Path) != "", sealed: true}
			}
			status := n.Status()
			return podState{initialized: status.Initialized, sealed: !status.Initialized, active: status.IsLeader}
		}}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { l.run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
