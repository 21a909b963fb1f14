package pki

import (
	"context"
	"net/http"

	"github.com/tokengrove/grove/engine"
)

// Expired certificates leave the cluster by themselves. The paths of this file exist for the scripts
// and the Terraform files that tidy Vault.

const autoTidyEntry = "auto-tidy"

var tidyFields = engine.Fields{
	"tidy_cert_store": engine.Boolean, "tidy_revoked_certs": engine.Boolean, "tidy_revocation_list": engine.Boolean,
	"tidy_revoked_cert_issuer_associations": engine.Boolean, "tidy_expired_issuers": engine.Boolean,
	"tidy_invalid_certs": engine.Boolean, "tidy_move_legacy_ca_bundle": engine.Boolean, "tidy_acme": engine.Boolean,
	"safety_buffer": engine.Seconds, "revoked_safety_buffer": engine.Seconds, "issuer_safety_buffer": engine.Seconds,
	"acme_account_safety_buffer": engine.Seconds, "pause_duration": engine.Text,
}

var autoTidyFields = tidyFields.With(engine.Fields{
	"enabled": engine.Boolean, "interval_duration": engine.Seconds,
	"maintain_stored_certificate_counts": engine.Boolean, "publish_stored_certificate_count_metrics": engine.Boolean,
})

func tidy(context.Context, *engine.Request) (*engine.Response, error) {
	return &engine.Response{Status: http.StatusAccepted, Warnings: []string{
		"There is nothing to tidy: expired certificates leave by themselves, and issuers stay until you delete them.",
	}}, nil
}

func readTidyStatus(context.Context, *engine.Request) (*engine.Response, error) {
	return &engine.Response{Data: map[string]any{
		"state": "Finished", "error": nil, "cert_store_deleted_count": 0, "revoked_cert_deleted_count": 0,
	}}, nil
}

func readAutoTidy(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	data := map[string]any{"enabled": false}
	_, err := rq.Storage.Load(autoTidyEntry, &data)
	return &engine.Response{Data: data}, err
}

func writeAutoTidy(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	rs, err := readAutoTidy(ctx, rq)
	if err != nil {
		return nil, err
	}
	for name, value := range rq.Values {
		if rs.Data[name] = value; autoTidyFields[name] == engine.Seconds {
			rs.Data[name] = int64(rq.Seconds(name).Seconds())
		}
	}
	return rs, rq.Storage.Save(autoTidyEntry, rs.Data)
}
