package cli

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/spf13/pflag"
)

// constraintFlags are the flags of `grove token create` for a binding and an audience.
type constraintFlags struct {
	bind     bool
	file     string
	audience []string
	changed  func(flag string) bool
}

func addConstraintFlags(fl *pflag.FlagSet) *constraintFlags {
	f := &constraintFlags{changed: fl.Changed}
	fl.BoolVar(&f.bind, "bind-certificate", false, "bind the token to the key of -client-cert")
	fl.StringVar(&f.file, "bound-certificate", "", "PEM file of a client certificate to whose key the token is bound")
	fl.StringArrayVar(&f.audience, "audience", nil, "service that may accept the token; repeatable (default: the creator's)")
	return f
}

func (f *constraintFlags) addTo(body map[string]any) (err error) {
	if f.bind {
		body["bind_certificate"] = true
	}
	if len(f.audience) > 0 {
		body["audience"] = f.audience
	}
	if f.changed("bound-certificate") {
		body["bound_certificate"], err = f.readCertificate()
	}
	return err
}

// readCertificate returns only the first certificate, because the file may hold the private key too.
func (f *constraintFlags) readCertificate() (string, error) {
	text, err := os.ReadFile(f.file)
	if err != nil {
		return "", fmt.Errorf("-bound-certificate: %w", err)
	}
	for block, rest := pem.Decode(bytes.TrimPrefix(text, []byte("\ufeff"))); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return string(pem.EncodeToMemory(block)), nil
		}
	}
	return "", fmt.Errorf("-bound-certificate: %s has no certificate in PEM", f.file)
}
