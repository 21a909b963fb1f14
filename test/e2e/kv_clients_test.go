package e2e

import (
	"encoding/json"
	"errors"
	"os/exec"
	"reflect"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"
)

// TestKVClients uses both versions of the KV engine through Vault's own client and through hvac.
func TestKVClients(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	t.Run("hvac", func(t *testing.T) {
		const python = "/usr/bin/python3" // the one that sees Debian's packages
		if exec.Command(python, "-c", "import hvac").Run() != nil {
			t.Skip("NO HVAC: THE PYTHON CLIENT IS NOT TESTED (install the package python3-hvac)")
		}
		cmd := exec.CommandContext(t.Context(), python, "testdata/kv_hvac.py", c.Nodes[0].URL, c.Nodes[1].URL, c.Nodes[2].URL)
		cmd.Env = []string{"VAULT_TOKEN=" + c.Root}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	})
	var writer, reader *vault.Client
	for i, client := range []**vault.Client{&writer, &reader} {
		var err error
		if *client, err = vault.NewClient(&vault.Config{Address: c.Nodes[i].URL}); err != nil {
			t.Fatal(err)
		}
		(*client).SetToken(c.Root)
	}
	t.Run("Go, version 1", func(t *testing.T) { useKVv1(t, writer, reader) })
	t.Run("Go, version 2", func(t *testing.T) { useKVv2(t, writer, reader) })
}

// exactSecret has values that a careless encoder changes.
var exactSecret = map[string]any{"id": json.Number("9007199254740993"), "pem": "line 1\r\nline 2\n"}

func mustSucceed(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

func useKVv1(t *testing.T, writer, reader *vault.Client) {
	ctx, w, r := t.Context(), writer.KVv1("go1"), reader.KVv1("go1")
	mustSucceed(t, "Mount", writer.Sys().Mount("go1", &vault.MountInput{Type: "kv"}))
	mustSucceed(t, "Put", w.Put(ctx, "shop/db", exactSecret))
	if got, err := r.Get(ctx, "shop/db"); err != nil || !reflect.DeepEqual(got.Data, exactSecret) {
		t.Fatalf("Get: got %+v, %v; want %v", got, err, exactSecret)
	}
	mustSucceed(t, "Delete", w.Delete(ctx, "shop/db"))
	if _, err := r.Get(ctx, "shop/db"); !errors.Is(err, vault.ErrSecretNotFound) {
		t.Fatalf("Get after Delete: got %v, want %v", err, vault.ErrSecretNotFound)
	}
}

func useKVv2(t *testing.T, writer, reader *vault.Client) {
	const name = "shop/db"
	ctx, w, r := t.Context(), writer.KVv2("go2"), reader.KVv2("go2")
	wantCurrent := func(after string, version int, data map[string]any) {
		t.Helper()
		got, err := r.Get(ctx, name)
		if err != nil || got.VersionMetadata.Version != version || !reflect.DeepEqual(got.Data, data) {
			t.Fatalf("Get after %s: got %+v, %v; want version %d with %v", after, got, err, version, data)
		}
	}
	mustSucceed(t, "Mount", writer.Sys().Mount("go2", &vault.MountInput{Type: "kv-v2"}))
	_, err := w.Put(ctx, name, exactSecret, vault.WithCheckAndSet(0))
	mustSucceed(t, "Put", err)
	if _, err := w.Put(ctx, name, exactSecret, vault.WithCheckAndSet(0)); err == nil {
		t.Fatal("a second Put with check-and-set 0 succeeded")
	}
	wantCurrent("Put", 1, exactSecret)
	_, err = w.Patch(ctx, name, map[string]any{"pem": nil, "user": "shop"})
	mustSucceed(t, "Patch", err)
	wantCurrent("Patch", 2, map[string]any{"id": exactSecret["id"], "user": "shop"})
	_, err = w.Rollback(ctx, name, 1)
	mustSucceed(t, "Rollback", err)
	mustSucceed(t, "Delete", w.Delete(ctx, name))
	wantCurrent("Delete", 3, nil)
	mustSucceed(t, "Undelete", w.Undelete(ctx, name, []int{3}))
	wantCurrent("Undelete", 3, exactSecret)

	mustSucceed(t, "DeleteVersions", w.DeleteVersions(ctx, name, []int{2}))
	mustSucceed(t, "Destroy", w.Destroy(ctx, name, []int{1}))
	if v, err := r.GetVersionsAsList(ctx, name); err != nil || len(v) != 3 || !v[0].Destroyed || v[1].DeletionTime.IsZero() {
		t.Fatalf("GetVersionsAsList: got %+v, %v; want a destroyed, a deleted and a live version", v, err)
	}
	mustSucceed(t, "PutMetadata", w.PutMetadata(ctx, name, vault.KVMetadataPutInput{DeleteVersionAfter: time.Hour, CustomMetadata: map[string]any{"owner": "shop"}}))
	mustSucceed(t, "PatchMetadata", w.PatchMetadata(ctx, name, vault.KVMetadataPatchInput{MaxVersions: new(5)}))
	if m, err := r.GetMetadata(ctx, name); err != nil || m.MaxVersions != 5 || m.DeleteVersionAfter != time.Hour || m.CustomMetadata["owner"] != "shop" {
		t.Fatalf("GetMetadata: got %+v, %v; want the settings of PutMetadata and PatchMetadata", m, err)
	}
	mustSucceed(t, "DeleteMetadata", w.DeleteMetadata(ctx, name))
	if _, err := r.Get(ctx, name); !errors.Is(err, vault.ErrSecretNotFound) {
		t.Fatalf("Get after DeleteMetadata: got %v, want %v", err, vault.ErrSecretNotFound)
	}
}
