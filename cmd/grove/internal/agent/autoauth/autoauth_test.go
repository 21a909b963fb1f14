package autoauth

import (
	"context"
	"io"
	"io/fs"
	"net/url"
	"testing"

	"github.com/hashicorp/vault/api"
)

func TestOnlyAnAbsentServerIsAnOutage(t *testing.T) {
	for err, want := range map[error]bool{
		&url.Error{Err: io.EOF}:             true,
		context.DeadlineExceeded:            true,
		&api.ResponseError{StatusCode: 503}: true,
		&api.ResponseError{StatusCode: 500}: false,
		&api.ResponseError{StatusCode: 429}: false,
		&api.ResponseError{StatusCode: 400}: false,
		fs.ErrNotExist:                      false,
	} {
		if got := isOutage(err); got != want {
			t.Errorf("%#v: got %t, want %t", err, got, want)
		}
	}
}
