// Package discover finds the hosts that the option auto_join describes, such as
//
//	provider=k8s namespace=tokens label_selector="app=grove"
//
// The syntax and the names of the arguments are those of hashicorp/go-discover. That library is not
// used, because it links the SDKs of all clouds.
//
// A result only says where to ask. No host is trusted, and no node admitted, because it was found.
package discover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/cmd/grove/kubeapi"
)

// Source is a parsed value of auto_join.
type Source struct {
	provider string
	args     arguments
}

// Services are what the providers ask, except for AWS, whose SDK has its own configuration.
type Services struct {
	Kubernetes kubeapi.Client
	DNS        Resolver
}

type arguments map[string]string

// provider is a way to find hosts.
type provider struct {
	required, optional []string
	check              func(arguments) error // may be nil
	find               func(context.Context, Services, arguments) ([]string, error)
}

var providers = map[string]provider{
	"k8s": {nil, []string{"namespace", "label_selector", "field_selector", "host_network"}, checkPods, findPods},
	"aws": {
		[]string{"tag_key", "tag_value"},
		[]string{"region", "addr_type", "access_key_id", "secret_access_key", "session_token", "endpoint", "service"},
		checkInstances, findInstances,
	},
	"dns": {[]string{"name"}, nil, nil, findAddressRecords},
	"srv": {[]string{"service", "domain"}, []string{"proto"}, nil, findServiceRecords},
}

// Parse reads a value of auto_join. Its errors quote no value that may be a secret.
func Parse(text string) (*Source, error) {
	args, err := parseArguments(text)
	if err != nil {
		return nil, err
	}
	name := args["provider"]
	delete(args, "provider")
	p, ok := providers[name]
	if !ok {
		return nil, fmt.Errorf("provider %q is not supported: choose from %s, or name the members with leader_api_addr",
			name, strings.Join(slices.Sorted(maps.Keys(providers)), ", "))
	}
	known := slices.Concat(p.required, p.optional)
	for _, key := range slices.Sorted(maps.Keys(args)) {
		if !slices.Contains(known, key) {
			return nil, fmt.Errorf("provider %s has no argument %q: it takes %s", name, key, strings.Join(known, ", "))
		}
	}
	for _, key := range p.required {
		if args[key] == "" {
			return nil, fmt.Errorf("provider %s needs the argument %s", name, key)
		}
	}
	if p.check != nil {
		if err := p.check(args); err != nil {
			return nil, fmt.Errorf("provider %s: %w", name, err)
		}
	}
	return &Source{name, args}, nil
}

// parseArguments reads pairs KEY=VALUE, separated by white space. A value with white space is
// written in double quotes, with the escapes of Go.
func parseArguments(text string) (arguments, error) {
	args := arguments{}
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		key, rest, ok := strings.Cut(text, "=")
		if key = strings.TrimSpace(key); !ok || key == "" || strings.ContainsFunc(key, unicode.IsSpace) {
			return nil, fmt.Errorf("argument %d is not of the form KEY=VALUE; put a value with spaces in double quotes",
				len(args)+1)
		}
		if _, repeated := args[key]; repeated {
			return nil, fmt.Errorf("the argument %q is given twice", key)
		}
		var err error
		if args[key], text, err = cutValue(rest); err != nil {
			return nil, fmt.Errorf("the argument %q: %w", key, err)
		}
	}
	return args, nil
}

func cutValue(text string) (value, rest string, err error) {
	if quoted := strings.TrimSpace(text); strings.HasPrefix(quoted, `"`) {
		literal, err := strconv.QuotedPrefix(quoted)
		if err != nil {
			return "", "", errors.New("its closing quote is missing, or it has an invalid escape")
		}
		value, err = strconv.Unquote(literal)
		return value, quoted[len(literal):], err
	}
	if end := strings.IndexFunc(text, unicode.IsSpace); end >= 0 {
		return text[:end], text[end:], nil
	}
	return text, "", nil
}

// Provider returns the name of the provider.
func (s *Source) Provider() string { return s.provider }

// Find returns the present hosts, sorted. Each is an IP address, or a name with a port.
func (s *Source) Find(ctx context.Context, services Services) ([]string, error) {
	hosts, err := providers[s.provider].find(ctx, services, s.args)
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool { return host == "" }), err
}
