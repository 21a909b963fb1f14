package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/awslogin"
	"github.com/tokengrove/grove/cmd/grove/output"
)

// loginAWS logs in with a request that it signs with AWS credentials. It sends none of its arguments but
// the role, so it refuses an unknown one.
func loginAWS(s *session, at string, fields map[string]any) (*client.Response, error) {
	var o awslogin.Options
	var role, logLevel string // Vault's log_level has no effect
	known := map[string]*string{
		"role": &role, "header_value": &o.ServerID, "region": &o.Region, "log_level": &logLevel,
		"aws_access_key_id": &o.AccessKey, "aws_secret_access_key": &o.SecretKey, "aws_security_token": &o.SessionToken,
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if known[name] == nil {
			return nil, fmt.Errorf("the method aws has no argument %.40q; its arguments are %s",
				name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
		*known[name] = strings.TrimSpace(output.Text(fields[name]))
	}
	body, err := o.Body(s.ctx, role)
	if err != nil {
		return nil, err
	}
	return s.put("authenticating", at+"/login", body)
}
