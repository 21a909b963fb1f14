package render

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

func TestDeadLeaseIsReplacedRightAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var db database
		r, client := newRenderer(t, &db, userTemplate)
		go r.Run(t.Context(), client)
		synctest.Wait()
		db.down.Store(true)
		keepalive.Pause(t.Context(), 5*time.Minute)
		db.down.Store(false)
		keepalive.Pause(t.Context(), 4*time.Second)
		if got := cmdtest.ReadFile(t, r.Templates[0].Destination.Path); got != "user2" {
			t.Errorf("got %q, want user2", got)
		}
	})
}

func TestNewSessionRepeatsNoRequestThatIssues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var db database
		r, client := newRenderer(t, &db, userTemplate, `{{ pkiCert "pki/sign/app" }}`)
		r.StaticInterval = time.Hour
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			r.Run(ctx, client)
			cancel()
		}
		if got := db.users.Load(); got != 2 {
			t.Errorf("got %d credentials, want 2", got)
		}
	})
}

func TestStoredSecretsKeepTheirInterval(t *testing.T) {
	r := &Renderer{}
	r.StaticInterval, r.Threshold = 5*time.Minute, 0.9
	for want, data := range map[time.Duration]map[string]any{
		5 * time.Minute:  {"ttl": json.Number("10"), "token": "a.b.c"},
		11 * time.Second: {"ttl": json.Number("10"), "rotation_period": json.Number("60")},
		time.Second:      {"ttl": json.Number("0"), "rotation_schedule": "0 * * * *"},
	} {
		if got := r.refreshTime(&api.Secret{Data: data}); got != want {
			t.Errorf("%v: got %s, want %s", data, got, want)
		}
	}
}
