package server

import (
	"context"
	"fmt"
	"net/http"
)

// devSecrets is the name of the KV mount of a development cluster.
const devSecrets = "secret"

// mountSecrets mounts KV in a cluster that was just initialized. A cluster in -dev-data keeps the
// mounts that it has.
func (d *devCluster) mountSecrets(ctx context.Context) error {
	kind := "kv-v2"
	switch {
	case d.flags.devNoKV:
		return nil
	case d.flags.devKVv1, d.flags.devLeasedKV:
		kind = "kv-v1"
	}
	body := map[string]any{"type": kind, "description": "key/value secret storage"}
	if _, err := d.client().Call(ctx, http.MethodPost, "sys/mounts/"+devSecrets, nil, body); err != nil {
		return fmt.Errorf("mounting %s/: %w", devSecrets, err)
	}
	return nil
}
