package cli

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

const locationHelp = "LOCATION is s3://BUCKET/FOLDER, or the absolute path of a folder that all nodes share. " +
	"The servers use the AWS credentials of their own environment, unless -s3-send-credentials is given."

// accessFlags say how the servers reach and open an archive.
type accessFlags struct {
	s3              s3Flags
	sendCredentials bool
	keysFile        *pflag.Flag
}

func (f *accessFlags) register(c *cobra.Command) {
	f.s3.register(c)
	fl := c.Flags()
	fl.Lookup("s3-region").Usage = "region of the bucket, also AWS_REGION (default us-east-1)"
	fl.BoolVar(&f.sendCredentials, "s3-send-credentials", false,
		"give the servers AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN of this shell")
	f.registerKeys(c)
}

// registerKeys is register for a command that takes no location.
func (f *accessFlags) registerKeys(c *cobra.Command) {
	fl := c.Flags()
	fl.String("keys-file", "",
		"file with the unseal keys or the seal key of the archive's cluster, one on each line; - asks for them")
	f.keysFile = fl.Lookup("keys-file")
}

// fields returns the fields of a request for the archive at the location in args, or for the configured one if
// args is empty.
func (f *accessFlags) fields(s *session, args []string) (map[string]any, error) {
	fields, location := map[string]any{}, strings.Join(args, "")
	switch {
	case len(args) > 0 && strings.TrimSpace(location) == "":
		return nil, errors.New("the location is empty: want s3://BUCKET/FOLDER or an absolute path, " +
			"or no argument for the archive of this cluster")
	case isS3URL(location):
		if err := f.addBucket(s, fields, location); err != nil {
			return nil, err
		}
	case f.s3 != s3Flags{} || f.sendCredentials:
		return nil, errors.New("the flags for S3 need a location of the form s3://BUCKET/FOLDER")
	case location != "":
		fields["storage_type"], fields["path_prefix"] = "local", location
	}
	keys, err := s.readKeysFlag(f.keysFile)
	byField := map[string][]string{}
	for _, key := range keys {
		name := "unseal_keys"
		if isSealKey(key) {
			name = "seal_keys"
		}
		byField[name] = append(byField[name], key)
		fields[name] = byField[name]
	}
	return fields, err
}

func (f *accessFlags) addBucket(s *session, fields map[string]any, location string) error {
	t, folder, err := f.s3.target(s.env, location)
	maps.Copy(fields, map[string]any{
		"storage_type": "aws-s3", "path_prefix": folder, "aws_s3_bucket": t.Bucket, "aws_s3_region": t.Region,
		"aws_s3_endpoint": t.Endpoint, "aws_s3_ca_cert": t.CACert, "aws_s3_force_path_style": t.PathStyle,
	})
	if err != nil || !f.sendCredentials {
		return err
	}
	if s.env.Getenv("AWS_ACCESS_KEY_ID") == "" {
		return errors.New("-s3-send-credentials needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment")
	}
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"} {
		fields[strings.ToLower(name)] = s.env.Getenv(name)
	}
	return nil
}

func isSealKey(key string) bool { return strings.HasPrefix(key, "gsk.") }

// readKeysFlag returns the keys that a flag -keys-file names.
func (s *session) readKeysFlag(flag *pflag.Flag) ([]string, error) {
	keys, err := s.readKeys(flag.Value.String())
	if err == nil && len(keys) == 0 && flag.Changed {
		return nil, errors.New("-keys-file has given no key: want one unseal key or seal key on each line")
	}
	return keys, err
}

func (s *session) readKeys(file string) (keys []string, err error) {
	if file == "" {
		return nil, nil
	}
	if file != "-" {
		text, err := textfile.Read(file)
		return strings.Fields(text), err
	}
	for {
		if s.canConfirm() {
			fmt.Fprint(s.env.Stderr, "Unseal key or seal key (hidden; an empty line ends the list): ")
		}
		line, err := s.readSecret()
		if line = strings.TrimSpace(line); err != nil || line == "" {
			return keys, err
		}
		keys = append(keys, line)
	}
}
