package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// Receiver is a URL that is called like a webhook, but belongs to no mount or lease. It has the
// settings and the URL policy of a mount. The zero value has no URL.
type Receiver struct {
	URL    string `json:"url"`
	Config config `json:"config"` // its secret is in clear; Seal encrypts the whole Receiver
}

// ReceiverFields returns the request fields that Receiver.Update reads.
func ReceiverFields() engine.Fields {
	return configSchema.Kinds().With(engine.Fields{"url": engine.Text})
}

// OpenReceiver is the inverse of Receiver.Seal.
func OpenReceiver(s engine.Sealer, name string, sealed []byte) (*Receiver, error) {
	r := &Receiver{}
	if len(sealed) == 0 {
		return r, nil
	}
	plain, err := s.Open(sealed, receiverContext(name))
	if err != nil {
		return r, fmt.Errorf("decrypting the URL and secret of %q: %w", name, err)
	}
	return r, json.Unmarshal(plain, r)
}

func receiverContext(name string) []byte { return []byte("receiver\x00" + name) }

// Seal encrypts r for storage under name. It returns nil if r has no URL.
func (r *Receiver) Seal(s engine.Sealer, name string) ([]byte, error) {
	if r.URL == "" {
		return nil, nil
	}
	plain, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return s.Seal(plain, receiverContext(name))
}

// Update sets the fields that v has. If r then has a URL but no secret, it generates one and
// returns it.
func (r *Receiver) Update(v engine.Values, rand io.Reader) (generated string, err error) {
	engine.Set(v, "url", &r.URL)
	if r.URL == "" {
		if v.Text("secret")+v.Text("ca_pem") != "" ||
			len(v.Strings("allowed_urls"))+len(v.Strings("allowed_hosts")) > 0 || v.Seconds("timeout") != 0 {
			return "", engine.Invalid("secret, allowed_urls, allowed_hosts, ca_pem and timeout need a url")
		}
		return "", nil
	}
	if err := r.Config.update(v); err != nil {
		return "", err
	}
	if _, err := r.Config.allowed(r.URL); err != nil {
		return "", err
	}
	secret, generated, err := r.Config.nextSecret(v, rand)
	if secret != "" {
		r.Config.Secret = []byte(secret)
	}
	return generated, err
}

// Data returns the fields for a response, without the secret.
func (r *Receiver) Data() map[string]any {
	data := r.Config.data()
	if data["url"] = r.URL; r.URL == "" {
		data["timeout"] = 0
	}
	return data
}

// Sender calls receivers. It is safe for concurrent use.
type Sender struct {
	// Outside supplies the connections; nil means the node's own network. Set it before the first use.
	Outside *remote.Outside

	backend backend
}

// NewSender returns a Sender without connections.
func NewSender() *Sender {
	return &Sender{backend: backend{now: time.Now, clients: map[clientKey]*http.Client{}}}
}

// Send posts body as signed JSON, once. id becomes the header X-Grove-Id. The error is an
// *engine.RetryLater if the receiver asks for a delay.
func (s *Sender) Send(ctx context.Context, r *Receiver, id string, body any) error {
	to, err := r.Config.allowed(r.URL)
	if err != nil {
		return err
	}
	return s.backend.send(ctx, s.Outside, &r.Config, to, message{
		method: http.MethodPost, id: id, secret: r.Config.Secret, body: body,
	})
}
