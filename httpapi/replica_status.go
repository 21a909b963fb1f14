package httpapi

import "time"

// replicaStatus has the parts of Cluster.Status that requests need. The whole status takes several locks and
// describes every member, so a Cluster may offer these parts by themselves.
type replicaStatus interface {
	StateAge() time.Duration
	IsRemoved() bool
}

func replicaStatusOf(c Cluster) replicaStatus {
	if s, ok := c.(replicaStatus); ok {
		return s
	}
	return wholeStatus{c}
}

// wholeStatus implements replicaStatus for any Cluster.
type wholeStatus struct{ cluster Cluster }

func (s wholeStatus) StateAge() time.Duration { return s.cluster.Status().StateAge }

func (s wholeStatus) IsRemoved() bool {
	st := s.cluster.Status()
	return st.IsRemoved()
}
