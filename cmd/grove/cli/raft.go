package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newRaftListPeers(env *process.Env) *cobra.Command {
	return clientCommand(env, "list-peers", "Show the Raft configuration",
		cobra.NoArgs, func(s *session, _ []string) error {
			a, err := s.get("reading the raft cluster configuration", "sys/storage/raft/configuration")
			if err != nil {
				return err
			}
			if !s.print.ForHumans() {
				return s.print.Response(a)
			}
			config, _ := a.Data()["config"].(map[string]any)
			servers, _ := config["servers"].([]any)
			for _, e := range servers {
				m, ok := e.(map[string]any)
				if !ok {
					return errors.New("a server entry in the response is not a JSON object")
				}
				m["state"] = "follower"
				if leads, _ := m["leader"].(bool); leads {
					m["state"] = "leader"
				}
			}
			return s.printColumns(servers, []column{
				{"Node", "node_id"}, {"Address", "address"}, {"State", "state"}, {"Voter", "voter"},
			})
		})
}

// joinFlags are the flags of `grove operator raft join`.
type joinFlags struct {
	caCert, clientCert, clientKey string
	token                         string
	nonVoter, retry               bool
}

func newRaftJoin(env *process.Env) *cobra.Command {
	f := &joinFlags{}
	c := clientCommand(env, "join LEADER-API-ADDRESS", "Join this node to an existing cluster",
		cobra.ExactArgs(1), f.run)
	fl := c.Flags()
	fl.StringVar(&f.token, "join-token", "", "token from 'grove operator join-token', - for standard input, "+
		"or @file (default: the node's configured credentials)")
	fl.StringVar(&f.caCert, "leader-ca-cert", "", "CA of the other node: PEM, or @file")
	fl.StringVar(&f.clientCert, "leader-client-cert", "",
		"client certificate to present to the other node: PEM, or @file")
	fl.StringVar(&f.clientKey, "leader-client-key", "", "key of the client certificate: PEM, or @file")
	fl.BoolVar(&f.nonVoter, "non-voter", false, "join as a non-voter")
	fl.BoolVar(&f.retry, "retry", false, "if the cluster is not reachable, let the node keep trying in the background")
	return c
}

func (f *joinFlags) run(s *session, args []string) error {
	body := map[string]any{"leader_api_addr": args[0]}
	for key, v := range map[string]string{
		"leader_ca_cert": f.caCert, "leader_client_cert": f.clientCert, "leader_client_key": f.clientKey,
	} {
		text, err := s.expand(v)
		if err != nil {
			return err
		}
		if text != "" {
			body[key] = text
		}
	}
	token, err := s.expand(f.token)
	if err != nil {
		return fmt.Errorf("-join-token: %w", withoutPath(err))
	}
	if token != "" {
		body["join_token"] = strings.TrimSpace(token)
	}
	if f.nonVoter {
		body["non_voter"] = true
	}
	if f.retry {
		body["retry"] = true
	}
	a, err := s.post("joining the node to the Raft cluster", "sys/storage/raft/join", body)
	if err != nil {
		return err
	}
	return s.print.Object(a.Fields, []output.Row{{Key: "Joined", Value: a.Fields["joined"]}})
}

func newRaftRemovePeer(env *process.Env) *cobra.Command {
	return clientCommand(env, "remove-peer NODE-ID", "Remove a node from the cluster",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			body := map[string]any{"server_id": args[0]}
			if _, err := s.post("removing the peer from raft cluster", "sys/storage/raft/remove-peer", body); err != nil {
				return err
			}
			return s.printLine("Peer removed successfully!")
		})
}

func newRaftPromote(env *process.Env) *cobra.Command {
	return clientCommand(env, "promote NODE-ID", "Let a non-voter become a voter", cobra.ExactArgs(1),
		changeSuffrage("promote", "promoting", "Success! Node %s votes as soon as it is healthy and has caught up."))
}

func newRaftDemote(env *process.Env) *cobra.Command {
	return clientCommand(env, "demote NODE-ID", "Make a node a non-voter", cobra.ExactArgs(1),
		changeSuffrage("demote", "demoting", "Success! Node %s is a non-voter."))
}

func changeSuffrage(route, action, success string) runFunc {
	return func(s *session, args []string) error {
		if _, err := s.put(action+" the node", "sys/storage/raft/"+route,
			map[string]any{"server_id": args[0]}); err != nil {
			return err
		}
		return s.printLine(success, args[0])
	}
}
