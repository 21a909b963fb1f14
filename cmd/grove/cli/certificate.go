package cli

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
)

const certificatesPath = "sys/grove/certificates"

func newCertificate(env *process.Env) *cobra.Command {
	return group("certificate", "Find and revoke the certificates of all secrets engines",
		newCertificateList(env), newCertificateRevoke(env))
}

func newCertificateList(env *process.Env) *cobra.Command {
	criteria := pflag.NewFlagSet("criteria", pflag.ContinueOnError) // each is a parameter of the API
	criteria.String("name", "", "text in the common name or another name, in any letter case")
	criteria.String("mount", "", "path of the secrets engine")
	criteria.String("serial-number", "", "serial number in hexadecimal digits")
	criteria.String("issuer", "", "issuer, as -format=json shows it")
	criteria.String("role", "", "role that has issued the certificate")
	criteria.String("accessor", "", "accessor of the token that has requested it")
	criteria.String("owner", "", "name, ID or METHOD:NAME of that token's entity")
	criteria.String("expires-within", "", "only those that expire within this time, such as 30d")
	criteria.Bool("revoked", false, "only revoked ones; with =false, only the others")
	criteria.Bool("tied", false, "only those that end with their token; with =false, only the others")
	criteria.Bool("is-issuer", false, "only issuers; with =false, no issuers")
	criteria.Int("limit", 100, "number of rows to show, at most 1000; 0 only counts")
	criteria.String("after", "", "continue behind the page that has printed this value")
	var all bool
	c := clientCommand(env, "list", "List and search certificates", cobra.NoArgs, func(s *session, _ []string) error {
		return listCertificates(s, queryOfFlags(criteria), all)
	})
	c.Flags().AddFlagSet(criteria)
	c.Flags().BoolVar(&all, "all", false, "show all matches")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	return c
}

func listCertificates(s *session, query url.Values, all bool) error {
	a, err := s.readPages(certificatesPath, "certificates", query, all)
	if err != nil {
		return err
	}
	type listing struct {
		Certificates []view.Certificate
		Count        int64
		Next         string
	}
	return printDecoded(s.print, a, func(page listing) error {
		return s.printPage(len(page.Certificates), pluralize(page.Count, "certificate"), page.Next, func() error {
			return s.print.Lines(view.Certificates(page.Certificates, s.print.Width)...)
		})
	})
}

func newCertificateRevoke(env *process.Env) *cobra.Command {
	var yes bool
	c := clientCommand(env, "revoke MOUNT SERIAL", "Revoke a certificate", cobra.ExactArgs(2),
		func(s *session, args []string) error {
			if !yes {
				if err := s.confirmCARevocation(trimPath(args[0]), args[1], ""); err != nil {
					return err
				}
			}
			a, err := s.put("revoking certificate "+args[1], certificatesPath+"/revoke",
				map[string]any{"mount": args[0], "serial_number": args[1]})
			switch {
			case err != nil:
				return err
			case !s.print.ForHumans():
				return s.print.Response(a)
			}
			return s.printLine("Success! Revoked certificate: %s", args[1])
		})
	c.Flags().BoolVar(&yes, "yes", false, "do not ask before revoking a certificate authority")
	return c
}

// warnsOfUnknownSerial recognizes the warnings with which PKI answers 200 for an unknown serial number.
func warnsOfUnknownSerial(warnings any) bool {
	return strings.Contains(fmt.Sprint(warnings), "Nothing was revoked:")
}

// leasesAndCertificates completes the number of tokens in the report of a revocation.
func leasesAndCertificates(r *view.Report) string {
	if r.Certificates == 0 {
		return " and " + pluralize(r.Leases, "lease")
	}
	return ", " + pluralize(r.Leases, "lease") + " and " + pluralize(r.Certificates, "certificate")
}
