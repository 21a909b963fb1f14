package cli

import (
	"net/url"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/fsm"
)

// ignoreArchiveFlag is a flag of the commands that succeed only when the archive has their effect.
type ignoreArchiveFlag bool

func (f *ignoreArchiveFlag) register(c *cobra.Command) {
	c.Flags().BoolVar((*bool)(f), "ignore-archive", false,
		"go on although the archive would lack this change, or might not open with the keys that you have")
}

// addTo returns body. It omits the default, because other servers do not know the field.
func (f ignoreArchiveFlag) addTo(body map[string]any) map[string]any {
	if f {
		body["ignore_archive"] = true
	}
	return body
}

// query is addTo for a request whose fields are in its query.
func (f ignoreArchiveFlag) query() url.Values {
	if !f {
		return nil
	}
	return url.Values{"ignore_archive": {"true"}}
}

// allowReadBack gives the server the time to read its archive back, unless the user has set a timeout.
func (s *session) allowReadBack() { s.client.ExtendDefaultTimeout(fsm.VerifyTimeout) }
