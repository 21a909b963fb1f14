package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
)

func TestOpenWarnsThatCertificateLifeHasNoEffect(t *testing.T) {
	t.Parallel()
	for life, want := range map[time.Duration]int{0: 0, time.Hour: 1} {
		var log logBuffer
		n, err := cluster.Open(cluster.Config{
			DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0", Logger: log.logger(),
			Tune: cluster.Tuning{NoGossip: true, CertificateLife: life},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if got := log.count("CertificateLife has no effect"); got != want {
			t.Errorf("CertificateLife %v: got %d warnings, want %d", life, got, want)
		}
	}
}
