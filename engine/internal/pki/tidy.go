package pki

import (
	"context"
	"maps"
	"net/http"
	"time"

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
	"acme_account_safety_buffer": engine.Seconds, "pause_duration": engine.Text, "page_size": engine.Integer,
	"tidy_revocation_queue": engine.Boolean, "tidy_cross_cluster_revoked_certs": engine.Boolean,
	"tidy_cert_metadata": engine.Boolean, "tidy_cmpv2_nonce_store": engine.Boolean,
	"revocation_queue_safety_buffer": engine.Seconds,
}

var autoTidyFields = tidyFields.With(engine.Fields{
	"enabled": engine.Boolean, "interval_duration": engine.Seconds,
	"min_startup_backoff_duration": engine.Seconds, "max_startup_backoff_duration": engine.Seconds,
	"maintain_stored_certificate_counts": engine.Boolean, "publish_stored_certificate_count_metrics": engine.Boolean,
})

func tidy(context.Context, *engine.Request) (*engine.Response, error) {
	return &engine.Response{Status: http.StatusAccepted, Warnings: []string{
		"There is nothing to tidy: expired certificates leave by themselves, and issuers stay until you delete them.",
	}}, nil
}

// tidyDefaults returns Vault's defaults, with durations in seconds.
func tidyDefaults() map[string]any {
	const day = 24 * 3600
	return map[string]any{
		"tidy_cert_store": false, "tidy_revoked_certs": false, "tidy_revoked_cert_issuer_associations": false,
		"tidy_expired_issuers": false, "tidy_invalid_certs": false, "tidy_move_legacy_ca_bundle": false, "tidy_acme": false,
		"safety_buffer": 3 * day, "revoked_safety_buffer": 3 * day, "issuer_safety_buffer": 365 * day,
		"acme_account_safety_buffer": 30 * day, "pause_duration": "0s", "page_size": 1000,
	}
}

// readTidyStatus describes a run that has just found nothing.
func readTidyStatus(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	data, now := tidyDefaults(), rq.RealNow().Format(time.RFC3339Nano)
	maps.Copy(data, map[string]any{
		"state": "Finished", "error": nil, "message": nil, "internal_backend_uuid": rq.Mount.UUID,
		"time_started": now, "time_finished": now, "last_auto_tidy_finished": now,
		"current_cert_store_count": nil, "current_revoked_cert_count": nil,
		"cert_store_deleted_count": 0, "revoked_cert_deleted_count": 0, "missing_issuer_cert_count": 0,
		"total_acme_account_count": 0, "acme_account_deleted_count": 0, "acme_account_revoked_count": 0,
		"acme_orders_deleted_count": 0,
	})
	return &engine.Response{Data: data}, nil
}

func readAutoTidy(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	data := tidyDefaults()
	data["enabled"], data["interval_duration"] = false, 12*3600
	data["maintain_stored_certificate_counts"], data["publish_stored_certificate_count_metrics"] = false, false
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
