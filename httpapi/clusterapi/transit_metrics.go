package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// collectTransitMetrics counts the storage entries of the transit engine, without the machine's lock.
func collectTransitMetrics(n *request.Node, gauge func(metric.ID, float64)) {
	var stores []storage.Store
	n.Store.View(func(m *fsm.Machine) {
		for _, mt := range m.MountTable().ByPath().All {
			if mt.Type == "transit" {
				stores = append(stores, m.MountTable().Storage(mt.UUID))
			}
		}
	})
	count := func(folder string) (entries float64) {
		for _, s := range stores {
			s.Walk(storage.KeptPrefix+folder, func(string, storage.Entry) bool { entries++; return true })
		}
		return entries
	}
	gauge(metric.TransitKeys, count("key/"))
	gauge(metric.TransitKeyVersions, count("version/"))
}
