package server

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/internal/plugindir"
)

// auditSyncInterval is how often an idle node opens and closes devices to match the replicated
// table. A request opens a new device immediately.
const auditSyncInterval = time.Second

// newAuditBroker returns a broker that logs device failures and recoveries. No device is open yet.
func (in *instance) newAuditBroker(c *nodeConfig) *audit.Broker {
	return audit.New(audit.Config{Stdout: c.stdout, Permissions: c.permissions, Declared: c.auditDevices,
		PluginDirectory: plugindir.Dir(c.plugins.Directory),
		Report: func(path string, err error) {
			if err != nil {
				in.log.Error("audit device failed", "device", path, "error", err)
				return
			}
			in.log.Info("audit device is working", "device", path)
		}})
}

// syncAuditDevices keeps the open devices in sync with the replicated table until the node stops.
func (in *instance) syncAuditDevices() {
	for {
		in.auditBroker.Sync(in.auditTable)
		select {
		case <-task.Tick(auditSyncInterval):
		case <-in.done:
			return
		}
	}
}

// recordDeaths writes audit records for revoked and expired tokens until the node stops.
func (in *instance) recordDeaths() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	in.running.Go(func() {
		<-in.done
		cancel()
	})
	d := audit.DeathRecorder{
		Broker: in.auditBroker, Store: in.node, Leads: func() bool { return in.node.Status().IsLeader },
		Patience: 5*time.Second + time.Duration(crc32.ChecksumIEEE([]byte(in.node.ID()))%5000)*time.Millisecond,
	}
	d.Run(ctx)
}

func (in *instance) auditTable() (t *table.Table) {
	in.node.View(func(m *fsm.Machine) { t = m.Audit() })
	return t
}
