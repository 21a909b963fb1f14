package server

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/logfile"
)

// showLogFlags records the flags that override the configuration of the log.
func (c *nodeConfig) showLogFlags(f *serverFlags, defaultLevel string) {
	s := c.source
	s.LogLevel, s.LogFormat = cmp.Or(f.logLevel, s.LogLevel, defaultLevel), cmp.Or(f.logFormat, s.LogFormat, "standard")
	s.LogFile = f.overrideLogFile(s.LogFile)
}

// effective returns the configuration with the values that the open node uses for the omitted options. It asks
// the packages that own the defaults.
func (c *nodeConfig) effective(nodeID, clusterAddr string) (*config, error) {
	api, node := c.api, c.cluster
	if err := cmp.Or(api.Validate(), node.Validate()); err != nil {
		return nil, err
	}
	e, s := *c.source, *c.source.Storage
	e.APIAddr, e.ClusterAddr = node.Advertise.API, "https://"+clusterAddr
	e.DefaultTTL, e.MaxTTL, e.Limits = api.DefaultTTL, api.MaxTTL, api.Limits
	e.Limits.StaleAge = c.source.Limits.StaleAge // the API has another value for "off"
	e.LogFile.MaxAge = cmp.Or(max(e.LogFile.MaxAge, 0), logfile.DefaultMaxAge)

	s.NodeID, s.ClusterAddr, s.Multiplier = nodeID, e.ClusterAddr, node.Multiplier
	s.ClockSkew, s.CheckInterval = node.Tune.ClockSkew, node.Tune.CheckInterval
	s.Snapshots = snapshotOptions{
		Threshold: int(node.Tune.SnapshotThreshold), Trailing: int(node.Tune.TrailingLogs), Interval: node.Tune.SnapshotInterval,
	}
	s.Joins = slices.Clone(s.Joins)
	for i := range s.Joins {
		if o := &s.Joins[i].AutoJoin; o.Text != "" {
			o.Scheme, o.Port = cmp.Or(o.Scheme, defaultAutoJoinScheme), cmp.Or(o.Port, defaultAutoJoinPort)
		}
	}
	e.Storage, e.Listeners = &s, slices.Clone(e.Listeners)
	for i := range e.Listeners {
		e.Listeners[i].fillDefaults(c.listeners[i].connections)
		e.Listeners[i].Requests.MaxDuration = c.listeners[i].requests.MaxDuration
	}
	e.MaxRequestDuration = e.requestDuration(new(listenerBlock))
	e.Listeners[0].ClusterAddress = node.ClusterAddr
	return &e, nil
}

// fillDefaults takes the connection limits that have been fitted to the memory and the file limit.
func (l *listenerBlock) fillDefaults(connections connectionLimits) {
	l.Connections, l.Timeouts, l.Requests.MaxBody = connections.withDefaults(), l.Timeouts.withDefaults(), l.Requests.BodyLimit()
	l.TLS.MinVersion, l.TLS.MaxVersion = cmp.Or(l.TLS.MinVersion, "tls12"), cmp.Or(l.TLS.MaxVersion, "tls13")
	l.TLS.AutoReloadInterval = cmp.Or(max(l.TLS.AutoReloadInterval, 0), defaultReloadInterval)
	l.MetricsOnly.Path = cmp.Or(l.MetricsOnly.Path, metricsRoute)
}
