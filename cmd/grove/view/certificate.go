package view

import (
	"cmp"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
)

// Certificate is a certificate or an issuer in a list.
type Certificate struct {
	Mount, Owner string
	Serial       string `json:"serial_number"`
	CommonName   string `json:"common_name"`
	Names        []string
	Expires      time.Time  `json:"expire_time"`
	Revoked      *time.Time `json:"revocation_time"`
	IsIssuer     bool       `json:"is_issuer"`
	IsCA         bool       `json:"is_ca"`
	Tied         bool
}

func (c *Certificate) status() string {
	switch {
	case c.Revoked != nil && c.IsCA:
		return "revoked-CA"
	case c.Revoked != nil:
		return "revoked"
	case c.IsIssuer:
		return "issuer"
	case c.IsCA:
		return "CA"
	case c.Tied:
		return "tied"
	}
	return "valid"
}

// Certificates returns a table of certificates.
func Certificates(certificates []Certificate, width int) []output.Line {
	rows := make([][]string, len(certificates))
	for i, c := range certificates {
		rows[i] = []string{
			cmp.Or(c.CommonName, strings.Join(c.Names, ",")), c.status(), c.Expires.Format(time.RFC3339),
			cmp.Or(c.Owner, "n/a"), c.Mount, c.Serial,
		}
	}
	return output.FitTable(width, []string{"Name", "Status", "Expires", "Owner", "Mount", "Serial"}, rows)
}
