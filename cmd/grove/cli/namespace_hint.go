package cli

import "github.com/tokengrove/grove/cmd/grove/process"

// sessionError is the error of a client command, with the namespace that the command has addressed.
type sessionError struct {
	error
	session *session
}

func (e *sessionError) Unwrap() error { return e.error }

// command returns the start of a command line for a hint, such as "grove auth list -namespace=red". It addresses
// the namespace of the session.
func (s *session) command(name string) string {
	if path := s.client.Namespace(); path != "" {
		return "grove " + name + " -namespace=" + quoteForShell(path)
	}
	return s.rootCommand(name)
}

// rootCommand is command for the root namespace, which needs a flag only if a variable names another one.
func (s *session) rootCommand(name string) string {
	if process.NamespacePath(s.env.Setting("", "NAMESPACE")) != "" {
		return "grove " + name + " -namespace=root"
	}
	return "grove " + name
}
