package cli

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newPKI(env *process.Env) *cobra.Command {
	return group("pki", "Create intermediate CAs, and check which issuer has signed which",
		newPKIIssue(env), newPKIVerifySign(env), newPKIListIntermediates(env))
}

// issuerPath checks an argument such as pki/issuer/default.
func issuerPath(arg string) (string, error) {
	path := trimPath(arg)
	if segments := strings.Split(path, "/"); len(segments) < 3 || segments[len(segments)-2] != "issuer" {
		return "", fmt.Errorf("%q is not the path of an issuer, such as pki/issuer/default", arg)
	}
	return path, nil
}

func newPKIIssue(env *process.Env) *cobra.Command {
	var name string
	c := clientCommand(env, "issue PARENT MOUNT KEY=VALUE…", "Create an intermediate CA in a mount",
		cobra.MinimumNArgs(3), func(s *session, args []string) error {
			parent, err := issuerPath(args[0])
			if err != nil {
				return err
			}
			fields, err := s.parseFields(args[2:])
			if err != nil {
				return err
			}
			s.client.WrapTTL = "" // each step needs the answer of the previous one
			return s.issueIntermediate(parent, trimPath(args[1]), name, fields)
		})
	c.Long = "Generate a key in MOUNT, have the issuer PARENT sign it, and import the certificate with its chain. " +
		"The fields are those of sign-intermediate, and key_type, key_bits and key_name, or key_ref for an " +
		"existing key. The new issuer becomes the default only if the mount has no valid one."
	c.Example = `  grove pki issue -issuer_name=services-1 pki-root/issuer/default pki common_name="Example Services" ttl=8760h`
	c.Flags().StringVar(&name, "issuer_name", "", "name of the new issuer")
	return c
}

func (s *session) issueIntermediate(parent, mount, name string, fields map[string]any) error {
	if _, err := s.readIssuer(parent); err != nil { // a mistyped parent should not leave a key behind
		return err
	}
	if name != "" {
		if _, err := s.readIssuer(mount + "/issuer/" + name); err == nil {
			return fmt.Errorf("%s already has an issuer with the name %s", mount, name)
		}
	}
	key, source := map[string]any{"common_name": fields["common_name"]}, "internal"
	for _, field := range []string{"key_type", "key_bits", "key_name", "key_ref"} {
		if value, ok := fields[field]; ok {
			key[field] = value
			delete(fields, field)
		}
	}
	if key["key_ref"] != nil {
		source = "existing"
	}
	csr, err := s.put("generating the CSR", mount+"/intermediate/generate/"+source, key)
	if err != nil {
		return err
	}
	fields["csr"], fields["format"] = csr.Data()["csr"], "pem_bundle"
	id, err := s.signAndImport(parent, mount, fields, output.Text(csr.Data()["key_id"]))
	if err != nil {
		s.warn("The key stays in the mount. To try again with it, add key_ref=%s.", csr.Data()["key_id"])
		return err
	}
	var a *client.Response
	if path := mount + "/issuer/" + id; name == "" {
		a, err = s.get("reading the new issuer "+id, path)
	} else {
		a, err = s.do(request{
			action: "naming the new issuer " + id, method: http.MethodPatch, path: path,
			body: map[string]any{"issuer_name": name},
		})
	}
	if err != nil {
		return err
	}
	return s.print.Response(a)
}

// signAndImport returns the ID of the new issuer, which is the one with the given key.
func (s *session) signAndImport(parent, mount string, fields map[string]any, keyID string) (string, error) {
	signed, err := s.put("signing the CSR", parent+"/sign-intermediate", fields)
	if err != nil {
		return "", err
	}
	a, err := s.put("importing the certificate", mount+"/intermediate/set-signed",
		map[string]any{"certificate": signed.Data()["certificate"]})
	if err != nil {
		return "", err
	}
	var imported struct {
		Issuers []string `json:"imported_issuers"`
		Mapping map[string]string
	}
	if err := a.DecodeData(&imported); err != nil {
		return "", err
	}
	for _, id := range imported.Issuers {
		if imported.Mapping[id] == keyID {
			return id, nil
		}
	}
	return "", errors.New("the server has imported no issuer for the new key")
}

// readIssuer returns the chain of an issuer, which starts with its own certificate.
func (s *session) readIssuer(arg string) (chain []*x509.Certificate, err error) {
	path, err := issuerPath(arg)
	if err != nil {
		return nil, err
	}
	a, err := s.get("reading "+path, path+"/json")
	if err != nil {
		return nil, err
	}
	var data struct {
		Chain []string `json:"ca_chain"`
	}
	if err := a.DecodeData(&data); err != nil {
		return nil, err
	}
	var der []byte
	for _, text := range data.Chain {
		if block, _ := pem.Decode([]byte(text)); block != nil {
			der = append(der, block.Bytes...)
		}
	}
	if chain, err = x509.ParseCertificates(der); err == nil && len(chain) == 0 {
		err = fmt.Errorf("%s has returned no certificate", path)
	}
	return chain, err
}

// compareIssuers tells in which respects parent is the issuer of the first certificate of chain.
func compareIssuers(parent *x509.Certificate, chain []*x509.Certificate) map[string]any {
	child, roots := chain[0], x509.NewCertPool()
	roots.AddCert(parent)
	_, trustErr := child.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return map[string]any{
		"subject_match":   bytes.Equal(child.RawIssuer, parent.RawSubject),
		"key_id_match":    bytes.Equal(child.AuthorityKeyId, parent.SubjectKeyId),
		"signature_match": child.CheckSignatureFrom(parent) == nil,
		"path_match":      slices.ContainsFunc(chain, parent.Equal),
		"trust_match":     trustErr == nil,
	}
}

func newPKIVerifySign(env *process.Env) *cobra.Command {
	c := clientCommand(env, "verify-sign PARENT CHILD", "Check whether one issuer has signed another",
		cobra.ExactArgs(2), func(s *session, args []string) error {
			parent, err := s.readIssuer(args[0])
			if err != nil {
				return err
			}
			child, err := s.readIssuer(args[1])
			if err != nil {
				return err
			}
			return s.printFindings(compareIssuers(parent[0], child))
		})
	c.Long = "Compare the subject, the key ID and the signature of two issuers. path_match tells whether PARENT is in " +
		"the chain of CHILD, and trust_match whether a client that trusts PARENT accepts CHILD now. " +
		"As in Vault, the exit code is 0 whatever the result."
	c.Example = "  grove pki verify-sign pki-root/issuer/default pki/issuer/default"
	return c
}

func (s *session) printFindings(findings map[string]any) error {
	var rows []output.Row
	for _, name := range slices.Sorted(maps.Keys(findings)) {
		rows = append(rows, output.Row{Key: name, Value: findings[name]})
	}
	return s.print.Object(findings, rows)
}

func newPKIListIntermediates(env *process.Env) *cobra.Command {
	c := clientCommand(env, "list-intermediates PARENT [MOUNT…]", "Tell for each issuer whether PARENT has signed it",
		cobra.MinimumNArgs(1), func(s *session, args []string) error {
			parent, err := s.readIssuer(args[0])
			if err != nil {
				return err
			}
			paths, err := s.issuersOf(args[1:])
			if err != nil {
				return err
			}
			findings := map[string]any{}
			for _, path := range paths {
				child, err := s.readIssuer(path)
				if err != nil {
					return err
				}
				findings[path] = bytes.Equal(child[0].RawIssuer, parent[0].RawSubject) &&
					child[0].CheckSignatureFrom(parent[0]) == nil
			}
			return s.printFindings(findings)
		})
	c.Long = "List the issuers of the given mounts, or of all PKI mounts, and tell whether PARENT has signed each."
	c.Example = "  grove pki list-intermediates pki-root/issuer/default"
	return c
}

// issuersOf returns the paths of the issuers in some mounts, or in all PKI mounts.
func (s *session) issuersOf(mounts []string) (paths []string, err error) {
	if len(mounts) == 0 {
		a, err := s.get("listing the mounts", "sys/mounts")
		if err != nil {
			return nil, err
		}
		for path, entry := range a.Data() {
			if fields, _ := entry.(map[string]any); fields["type"] == "pki" {
				mounts = append(mounts, path)
			}
		}
	}
	for _, mount := range mounts {
		a, err := s.list("listing the issuers of "+mount, trimPath(mount)+"/issuers", nil)
		if isNotFound(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		ids, _ := a.Data()["keys"].([]any)
		for _, id := range ids {
			paths = append(paths, trimPath(mount)+"/issuer/"+output.Text(id))
		}
	}
	return paths, nil
}
