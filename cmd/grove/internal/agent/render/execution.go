package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul-template/dependency"
	"github.com/hashicorp/consul-template/template"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const filePollInterval = 2 * time.Second

// execution is one run of one template. Its methods replace the functions of consul-template that
// read secrets and files, or write files.
type execution struct {
	*session
	ctx      context.Context
	template *config.Template

	outputs  []output // of writeToFile
	values   []string // of all secrets, which an error must not quote
	serials  []string // of the certificates that pkiCert has returned
	inputErr error
}

// errInTemplate marks a failure of the template itself, which a retry with the same inputs repeats.
var errInTemplate = errors.New("cannot evaluate the template")

var errSyntax = fmt.Errorf("%w: invalid syntax", errInTemplate)

func (e *execution) execute() ([]byte, error) {
	t := e.template
	text, err := guardedText(t)
	if err != nil || text == "" {
		return nil, err
	}
	functions := map[string]any{
		"secret": e.secret, "secrets": e.secrets, "pkiCert": e.pkiCert, "file": e.file, "writeToFile": e.writeToFile,
	}
	maps.Copy(functions, valueGuards())
	parsed, err := template.NewTemplate(&template.NewTemplateInput{
		Contents: text, ErrMissingKey: t.ErrorOnMissingKey, ExtFuncMap: functions,
		LeftDelim: t.LeftDelimiter, RightDelim: t.RightDelimiter, FunctionDenylist: t.DeniedFunctions,
	})
	if err != nil {
		return nil, err
	}
	result, err := parsed.Execute(&template.ExecuteInput{Brain: template.NewBrain(), Env: e.Variables})
	switch {
	case e.inputErr != nil:
		return nil, e.inputErr
	case err != nil && strings.HasPrefix(err.Error(), "parse: "):
		return nil, fmt.Errorf("%w: %w", errSyntax, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %s", errInTemplate, e.redact(err.Error()))
	case result.Missing.Len() > 0:
		return nil, fmt.Errorf("%w: the agent does not query Consul or Nomad: %s", errInTemplate, result.Missing)
	}
	return result.Output, nil
}

func (e *execution) redact(text string) string {
	slices.SortFunc(e.values, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, value := range e.values {
		if value != "" {
			pairs = append(pairs, strconv.Quote(value), "[redacted]", value, "[redacted]")
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// keyFunc returns the key of a request among the inputs.
type keyFunc func(target string, data map[string]any) string

func secretKey(target string, data map[string]any) string {
	return fmt.Sprintf("secret %q %#v", target, data)
}

// certificateKey stays the same when arguments change, as in consul-template: a command that prepares
// the next CSR must not cause a new certificate. Calls that differ within a pass get different keys.
func (e *execution) certificateKey(target string, data map[string]any) string {
	group := fmt.Sprintf("certificate %q %q %#v", e.template.Name(), target, data["common_name"])
	call := secretKey(target, data)
	if !slices.Contains(e.certificateCalls[group], call) {
		e.certificateCalls[group] = append(e.certificateCalls[group], call)
	}
	return fmt.Sprint(group, slices.Index(e.certificateCalls[group], call))
}

// fetch returns the response to a path with KEY=VALUE arguments. Requests with the same key share it.
func (e *execution) fetch(key keyFunc, target string, args []string, mayReuse bool) (*api.Secret, error) {
	if target = strings.Trim(strings.TrimSpace(target), "/"); target == "" {
		return nil, errors.New("the path is empty")
	}
	var data map[string]any
	if len(args) > 0 {
		data = map[string]any{}
	}
	for _, arg := range args {
		if key, value, ok := strings.Cut(arg, "="); ok {
			data[strings.TrimSpace(key)] = strings.TrimSpace(value)
		} else if arg != "" {
			return nil, fmt.Errorf("got %q, want KEY=VALUE", arg)
		}
	}
	r := secretRequest{key: key(target, data), target: target, data: data, mayReuse: mayReuse}
	secret, err := loadInput(e.ctx, e.inputs, r.key, func() (*api.Secret, waitFunc, error) { return e.load(r) })
	secret = cmp.Or(secret, &api.Secret{})
	e.values, e.inputErr = append(e.values, stringsIn(secret.Data)...), err
	return secret, err
}

func (e *execution) secret(target string, args ...string) (*dependency.Secret, error) {
	s, err := e.fetch(secretKey, target, args, false)
	if err != nil {
		return nil, err
	}
	result := &dependency.Secret{
		RequestID: s.RequestID, LeaseID: s.LeaseID, LeaseDuration: s.LeaseDuration, Renewable: s.Renewable,
		Data: cloneObject(s.Data), Warnings: s.Warnings,
	}
	if a := s.Auth; a != nil {
		e.values = append(e.values, a.ClientToken)
		result.Auth = &dependency.SecretAuth{
			ClientToken: a.ClientToken, Accessor: a.Accessor, Policies: a.Policies, Metadata: a.Metadata,
			LeaseDuration: a.LeaseDuration, Renewable: a.Renewable,
		}
	}
	if w := s.WrapInfo; w != nil {
		e.values = append(e.values, w.Token)
		result.WrapInfo = &dependency.SecretWrapInfo{
			Token: w.Token, TTL: w.TTL, CreationTime: w.CreationTime, WrappedAccessor: w.WrappedAccessor,
		}
	}
	return result, nil
}

// cloneObject copies nested maps, which functions such as mergeMap change.
func cloneObject(object map[string]any) map[string]any {
	clone := make(map[string]any, len(object))
	for key, value := range object {
		if inner, ok := value.(map[string]any); ok {
			value = cloneObject(inner)
		}
		clone[key] = value
	}
	return clone
}

// pkiCert may start with the certificate in the destination; see reuseCertificate.
func (e *execution) pkiCert(target string, args ...string) (dependency.PemEncoded, error) {
	s, err := e.fetch(e.certificateKey, target, append(args, ""), true) // a write, also without arguments
	if err != nil {
		return dependency.PemEncoded{}, err
	}
	e.serials = append(e.serials, stringsIn(s.Data["serial_number"])...)
	lines := func(field string) []string {
		texts := stringsIn(s.Data[field])
		for i := range texts {
			texts[i] = strings.TrimSpace(texts[i]) + "\n"
		}
		return texts
	}
	pems := dependency.PemEncoded{
		Cert: cmp.Or(lines("certificate")...), Key: cmp.Or(lines("private_key")...), CA: cmp.Or(lines("issuing_ca")...),
		CAChain: slices.Compact(append(lines("issuing_ca"), lines("ca_chain")...)),
	}
	if pems.Cert = firstCertificate.FindString(pems.Cert); pems.Cert == "" {
		return pems, fmt.Errorf("the response of %s has no certificate in PEM", target)
	}
	return pems, nil
}

// firstCertificate leaves out the key and the authorities of the format pem_bundle.
var firstCertificate = regexp.MustCompile("-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n")

func (e *execution) secrets(folder string) (names []string, _ error) {
	if folder = strings.Trim(strings.TrimSpace(folder), "/"); folder == "" {
		return nil, nil
	}
	names, e.inputErr = loadInput(e.ctx, e.inputs, "list "+folder, func() ([]string, waitFunc, error) {
		names, err := e.list(e.ctx, folder)
		return names, func(ctx context.Context) { keepalive.Pause(ctx, e.StaticInterval) }, err
	})
	return names, e.inputErr
}

func (e *execution) file(path string) (text string, _ error) {
	if path = strings.TrimSpace(path); path == "" {
		return "", nil
	}
	if i := indexOfOutput(e.outputs, resolveLinks(path)); i >= 0 {
		return e.readBack(e.outputs[i])
	}
	if err := checkSandbox(e.template.Sandbox, path); err != nil {
		return "", err
	}
	text, e.inputErr = loadInput(e.ctx, e.inputs, "file "+path, func() (string, waitFunc, error) {
		content, err := os.ReadFile(path)
		return string(content), func(ctx context.Context) {
			for keepalive.Pause(ctx, filePollInterval) {
				if now, _ := os.ReadFile(path); !slices.Equal(now, content) {
					return
				}
			}
		}, err
	})
	return text, e.inputErr
}

// readBack returns the content that a file of writeToFile is going to have.
func (e *execution) readBack(o output) (string, error) {
	if o.appends { // reveals the present content
		if err := checkSandbox(e.template.Sandbox, o.Path); err != nil {
			return "", err
		}
	}
	content, err := o.wholeContent()
	return string(content), err
}

func checkSandbox(sandbox, path string) error {
	if sandbox == "" {
		return nil
	}
	root, rootErr := filepath.EvalSymlinks(sandbox)
	target, err := filepath.EvalSymlinks(path)
	if err = errors.Join(rootErr, err); err != nil {
		return err
	}
	if below, err := filepath.Rel(root, target); err != nil || !filepath.IsLocal(below) {
		return fmt.Errorf("%s is outside of sandbox_path", path)
	}
	return nil
}

// writeToFile takes optional flags and then the content. The file is written with the destination.
func (e *execution) writeToFile(path, user, group, permissions string, args ...string) (string, error) {
	mode, err := strconv.ParseUint(permissions, 8, 32)
	if err != nil || len(args) == 0 {
		return "", errors.New(`want a path, a user, a group, permissions such as "0640", and the content`)
	}
	flags, content := strings.Join(args[:len(args)-1], ","), args[len(args)-1]
	if strings.Contains(flags, "newline") {
		content += "\n"
	}
	e.outputs = addOutput(e.outputs, output{
		File: config.File{
			Path: resolveLinks(path), Mode: cmp.Or(fs.FileMode(mode).Perm(), config.NoPermissions),
			User: user, Group: group, CreateDirs: true,
		},
		content: []byte(content), appends: strings.Contains(flags, "append"), mayOverwrite: true,
	})
	return "", nil
}
