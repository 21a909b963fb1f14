package discovery

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
)

// Location is the response to GET /v1/sys/grove/cluster. A member that has had no leader since
// its start may not know its ClusterID yet.
type Location struct {
	Initialized bool            `json:"initialized"`
	ClusterID   string          `json:"cluster_id"`
	Leader      string          `json:"leader_cluster_address"`
	NodeID      string          `json:"node_id"`
	Address     string          `json:"cluster_address"` // of the node that answers; earlier releases omit it
	Cause       fsm.HealthCause `json:"unhealthy_cause"`
	InitClaim   string          `json:"init_claim"`
	Seal        string          `json:"seal"`   // the type that protects the node that answers, or ""
	Unused      bool            `json:"unused"` // the cluster has one member, and no more than init gives it
	sealed      bool            // the node has data, but serves only its seal status
	unreadable  error           // set if something answers, but not with the status of a node
	untrusted   bool            // unreadable is set because one side has refused the other's certificate
}

// IsMember reports whether the node that answers has the node ID id, and acts as a member of a
// cluster. A removed node and a waiting duplicate do not count.
func (p Location) IsMember(id string) bool {
	shutOut := p.Cause == fsm.CauseRemoved || p.Cause == fsm.CauseDuplicate
	return p.ClusterID != "" && p.NodeID == id && !shutOut
}

// checkJoinable returns an error unless the node at api reported a cluster with a leader.
func (p Location) checkJoinable(api string) error {
	switch {
	case !p.Initialized && p.InitClaim != "":
		return fmt.Errorf("%s is creating a cluster", api)
	case !p.Initialized:
		return fmt.Errorf("%s is not initialized", api)
	case p.sealed:
		return fmt.Errorf("%s has the data of a cluster, but is sealed: unseal it", api)
	case p.Leader == "" || p.ClusterID == "":
		return fmt.Errorf("%s has the data of a cluster, but knows no leader: start its other voters, "+
			"or recover the quorum there if they are lost", api)
	case p.Cause == fsm.CauseSecondCluster:
		return fmt.Errorf("%s is in a second cluster that init has created beside another one", api)
	}
	return nil
}
