package awsiam

import (
	"cmp"
	"context"
	"strings"

	"github.com/tokengrove/grove/engine"
)

const accountPrefix = "config/sts/"

// accountConfig names the IAM role with which Grove reads the IAM of an account.
type accountConfig struct {
	Role       string `json:"sts_role"`
	ExternalID string `json:"external_id,omitempty"`
}

func accountID(rq *engine.Request) string { return strings.ToLower(rq.Text("account_id")) }

// loadAccount returns the zero value for an account without an entry.
func loadAccount(rq *engine.Request, id string) (a accountConfig, err error) {
	_, err = rq.Storage.Load(accountPrefix+id, &a)
	return a, err
}

func readAccount(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAccount(rq, accountID(rq))
	if a.Role == "" {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{"sts_role": a.Role}
	if a.ExternalID != "" {
		data["external_id"] = a.ExternalID
	}
	return &engine.Response{Data: data}, nil
}

func writeAccount(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	id := accountID(rq)
	a, err := loadAccount(rq, id)
	if err != nil {
		return nil, err
	}
	setTrimmed(rq.Values, "sts_role", &a.Role)
	setTrimmed(rq.Values, "external_id", &a.ExternalID)
	if a.Role == "" {
		return nil, engine.Invalid("missing sts role: sts_role is the ARN of an IAM role in that account")
	}
	rs := &engine.Response{}
	if p, err := parseARN(a.Role); err != nil || p.account != id {
		rs.Advice = []string{"sts_role is not the ARN of an IAM role in the account " + id +
			", so Grove will find no principals there"}
	}
	return rs, rq.Storage.Save(accountPrefix+id, a)
}
