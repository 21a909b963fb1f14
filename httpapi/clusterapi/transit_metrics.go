package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// transitFolders asks the transit engine where it stores keys and their versions. ok is false if the
// node has no such engine.
func transitFolders(n request.Cluster) (keys, versions string, ok bool) {
	if t := n.Engines.Secrets["transit"]; t != nil {
		if e, ok := t.Engine.(interface{ KeyFolders() (string, string) }); ok {
			keys, versions = e.KeyFolders()
		}
	}
	return keys, versions, keys != ""
}

// collectTransitMetrics counts the storage entries of the transit engine, without the machine's lock.
func collectTransitMetrics(n request.Cluster, gauge func(metric.ID, float64)) {
	keys, versions, hasEngine := transitFolders(n)
	var stores []storage.Store
	n.View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().ByPath().All {
			if hasEngine && mt.Type == "transit" {
				stores = append(stores, v.MountTable().Storage(mt.UUID))
			}
		}
	})
	count := func(folder string) (entries float64) {
		for _, s := range stores {
			s.Walk(folder, func(string, storage.Entry) bool { entries++; return true })
		}
		return entries
	}
	gauge(metric.TransitKeys, count(keys))
	gauge(metric.TransitKeyVersions, count(versions))
}
