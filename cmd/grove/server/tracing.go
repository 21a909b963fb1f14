package server

import "github.com/tokengrove/grove/cmd/grove/internal/tracing"

// startTracing connects the open node and its API to a collector, if the environment names one. A wrong variable
// does not stop the node, because platforms set these variables for all their programs.
func (in *instance) startTracing(c *nodeConfig) {
	if c.getenv == nil {
		return
	}
	tracer, err := tracing.Start(tracing.Config{
		Getenv: c.getenv, Logger: in.log, Node: in.node.ID(), Version: c.cluster.Advertise.Version,
	})
	if err != nil {
		in.log.Error("tracing is off", "error", err)
		in.tracingError = err.Error()
	} else if tracer != nil {
		in.tracer, c.api.Tracer = tracer, tracer
		in.node.SetTracer(tracer)
	}
}
