package pki

import (
	"os"
	"regexp"
	"testing"

	"github.com/tokengrove/grove/cluster/disk"
)

func TestSealKeyIsStored(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := newTestCredentials(t, "c1", "n1")
	if c.Bundle.SealKey.IsZero() || c.Save(dir) != nil {
		t.Fatal("no seal key, or not saved")
	}
	if back, err := Load(dir); err != nil || back.Bundle.SealKey != c.Bundle.SealKey {
		t.Errorf("the seal key changes when it is stored: %v", err)
	}
	b, err := os.ReadFile(credentialsFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	without := regexp.MustCompile(`,\s*"seal_key": "[^"]*"`).ReplaceAll(b, nil)
	if err := disk.WriteFile(credentialsFile(dir), without); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(dir); err == nil {
		t.Error("credentials without a seal key are accepted")
	}
}
