package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/test/grovetest"
)

type fields = map[string]any

var secretBody = fields{"data": fields{"password": strings.Repeat("s", 200)}}

// setup sends requests until the first one fails.
type setup struct {
	ctx     context.Context
	cluster *grovetest.Cluster
	err     error
}

func (s *setup) post(id, path string, body any) (r grovetest.Response) {
	if s.err == nil {
		c := call{"POST", path, id, body}
		r, s.err = c.expectSuccess(s.cluster.Nodes[0].Call(s.ctx, c.method, c.path, c.token, c.body))
	}
	return r
}

func (s *setup) createToken(parent string, body fields) string {
	return s.post(parent, "auth/token/create", body).Text("auth", "client_token")
}

// fillFolder makes the largest folder that one request can move.
func (s *setup) fillFolder(name string) {
	root := s.cluster.Root
	const perPart = 125
	for i := range perPart {
		s.post(root, fmt.Sprintf("kv/data/%s/0/%d", name, i), secretBody)
	}
	for part := 1; part < kv.MaxSelectedRows/2/perPart; part++ {
		s.post(root, "sys/grove/kv/copy", fields{
			"from": "kv/" + name + "/0/", "to": fmt.Sprintf("kv/%s/%d/", name, part),
		})
	}
}

// costliestRules returns as many denies as a token may have, each as long and with as many wildcards
// as allowed. Each matches the paths below deepFolder up to its last segment.
func costliestRules() (rules []string) {
	const segments = (acl.MaxInlineRule - 32) / 2
	start := "+/+/+/" + strings.Repeat("a/+/", acl.MaxInlineWildcards-3) + strings.Repeat("a/",
		segments-2*acl.MaxInlineWildcards)
	for i := range token.MaxRules {
		rules = append(rules, fmt.Sprintf("%sz%d", start, i))
	}
	return rules
}

var deepFolder = "deep/" + strings.Repeat("a/", 500)

// prepareInterference returns the token of the other client, and the loads of the holder.
func (s *setup) prepareInterference() (writer string, loads []holderLoad) {
	root := s.cluster.Root
	s.post(root, "sys/mounts/kv", fields{"type": "kv-v2"})
	s.post(root, "sys/policies/acl/user", fields{"policy": `
		path "kv/*" { capabilities = ["create", "read", "update", "delete", "list"] }
		path "auth/token/create" { capabilities = ["update"] }`})
	for i := range searchedTokens {
		s.createToken(root, fields{"policies": "default", "meta": fields{"team": fmt.Sprint(i % 100)}})
	}
	for node := range s.cluster.Nodes {
		s.fillFolder(fmt.Sprintf("f%d-0", node))
	}
	for i := range 20 {
		s.post(root, fmt.Sprintf("kv/data/%s%d/%ss", deepFolder, i, strings.Repeat("a/", 500)), secretBody)
	}
	meta := fields{}
	for i := range 9000 {
		meta[fmt.Sprintf("%x", i)] = ""
	}
	writer, holder := s.createToken(root, fields{"policies": "user"}), s.createToken(root, fields{"policies": "user"})
	return writer, holderLoads(holder, s.createToken(holder, fields{"meta": meta}),
		s.createToken(holder, fields{"deny": costliestRules()}))
}

// holderLoads returns the loads of a plain token, and of its children with the most metadata and the
// costliest rules.
func holderLoads(plain, large, narrowed string) []holderLoad {
	wait := func(id string) func(node, client, served int) call {
		return func(_, client, _ int) call {
			return call{"GET", fmt.Sprintf("kv/data/missing/%d?after_version=0&wait=20s", client), id, nil}
		}
	}
	always := func(c call) func(node, client, served int) call { return func(int, int, int) call { return c } }
	return []holderLoad{
		{"256 waits at each node", 256, wait(plain)},
		{"4 waits of a token with 9,000 metadata keys", 4, wait(large)},
		{"256 such waits", 256, wait(large)},
		{
			"256 checks with that token", 256,
			always(call{"POST", "sys/grove/authorize", large, fields{"path": "kv/data/a", "capability": "read"}}),
		},
		{"7 waits of a token with the costliest inline rules", 7, wait(narrowed)},
		{"moves of 25,000 secrets", 1, func(node, _, served int) call {
			from, to := fmt.Sprintf("kv/f%d-%d/", node, served%2), fmt.Sprintf("kv/f%d-%d/", node, 1-served%2)
			return call{"POST", "sys/grove/kv/move", plain, fields{"from": from, "to": to}}
		}},
		{
			"8 detailed lists of 5,000 secrets", 8,
			always(call{"LIST", "kv/detailed-metadata/?recursive=true&limit=5000&after=f", plain, nil}),
		},
		{
			"8 dry runs 1,000 folders deep, with those rules", 8,
			always(call{"POST", "sys/grove/kv/delete", narrowed, fields{"path": "kv/deep/", "dry_run": true}}),
		},
		{
			"8 reads of a deep name, with those rules", 8,
			always(call{"GET", "kv/data/" + deepFolder + "0/" + strings.Repeat("a/", 500) + "s", narrowed, nil}),
		},
	}
}
