package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// teamProbe is a request of the team that behaves well.
type teamProbe struct {
	name string
	call call
}

// measureNamespaceInterference times the requests of the team blue alone, and beside each costly load of
// the team red, which has reached its default limits of mounts, tokens and memory.
func measureNamespaceInterference(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	s := &setup{ctx: ctx, cluster: c}
	probes, loads := s.prepareQuietTeam(c.Root), s.prepareFullTeam(c.Root)
	if s.err != nil {
		return nil, s.err
	}
	t := &table{header: []string{"3 nodes; ratio of blue's median to its normal one, beside red's"}}
	for _, p := range probes {
		t.header = append(t.header, p.name)
	}
	t.header = append(t.header, "requests of red served; refused")
	normal := make([]samples, len(probes))
	for _, ld := range loads {
		if l.skips(ld.name) {
			continue
		}
		alone, beside := make([]samples, len(probes)), make([]samples, len(probes))
		var counts holderCounts
		for range l.rounds {
			if err := l.probeTeam(ctx, c, probes, alone); err != nil {
				return nil, err
			}
			err := ld.during(ctx, c, 0, &counts, func() error {
				return l.profiled(ctx, targetOf(c), "beside", func() error { return l.probeTeam(ctx, c, probes, beside) })
			})
			if err != nil {
				return nil, fmt.Errorf("%s: %w", ld.name, err)
			}
		}
		row := []string{ld.name}
		for i := range probes {
			row, normal[i] = append(row, ratio(beside[i], alone[i])), append(normal[i], alone[i]...)
		}
		t.add(append(row, count(counts.served.Load())+"; "+count(counts.refused.Load()))...)
	}
	row := []string{"blue's normal median"}
	for _, times := range normal {
		row = append(row, millis(times.median()))
	}
	t.add(append(row, "")...)
	t.caption = fmt.Sprintf("Red has that many clients at each node, which repeat a refused request at once. "+
		"Each load alternates with none in %d rounds of %v.", l.rounds, 2*l.duration)
	return t, nil
}

// probeTeam sends the probes one at a time, to each node in turn. None may fail.
func (l *lab) probeTeam(ctx context.Context, c *grovetest.Cluster, probes []teamProbe, times []samples) error {
	for turn, end := 0, time.Now().Add(2*l.duration); time.Now().Before(end); turn++ {
		for i, p := range probes {
			ms, err := timed(p.call.sender(ctx, c.Nodes[turn%len(c.Nodes)]))
			if err := errors.Join(err, sleep(ctx, probePause)); err != nil {
				return err
			}
			times[i].add(ms)
		}
	}
	return nil
}

func (s *setup) prepareQuietTeam(root string) []teamProbe {
	blue := s.addNamespace(root, "blue")
	s.post(blue, "blue/sys/mounts/kv", fields{"type": "kv-v2"})
	s.post(blue, "blue/kv/data/app", secretBody)
	return []teamProbe{
		{"lookup", call{"GET", "blue/auth/token/lookup-self", blue, nil}},
		{"read of a secret", call{"GET", "blue/kv/data/app", blue, nil}},
		{"write of a secret", call{"POST", "blue/kv/data/app", blue, secretBody}},
		{"create", call{"POST", "blue/auth/token/create", blue, fields{"ttl": "1m"}}},
	}
}

// prepareFullTeam brings the team red to its limits, and returns its loads.
func (s *setup) prepareFullTeam(root string) []holderLoad {
	red := s.addNamespace(root, "red")
	for _, engine := range []string{"kv-v2", "transit", "pki"} {
		s.post(red, "red/sys/mounts/"+engine, fields{"type": engine})
	}
	s.post(red, "red/sys/auth/userpass", fields{"type": "userpass"})
	s.post(red, "red/auth/userpass/users/amy", fields{"password": "right", "token_type": "batch"})
	s.post(red, "red/transit/keys/rsa", fields{"type": "rsa-4096"})
	s.post(red, "red/pki/root/generate/internal", fields{"common_name": "red", "ttl": "24h"})
	s.post(red, "red/pki/roles/rsa", fields{"allow_any_name": true, "key_bits": 4096, "no_store": true, "ttl": "1h"})
	narrowed := s.post(red, "red/auth/token/create", fields{"deny": costliestRules()}).Text("auth", "client_token")
	large := fields{"data": fields{"value": strings.Repeat("s", 60_000)}}
	s.post(red, "red/kv-v2/data/large", large)

	s.post(root, "sys/grove/namespace-limits/red", fields{"rate": 10_000_000}) // shortens the preparation
	member := s.addBusiestMember(red)
	s.fill("mounts", func(i int) call {
		return call{"POST", fmt.Sprintf("red/sys/mounts/m%d", i), red, fields{"type": "kv"}}
	})
	s.fill("tokens", func(int) call { return call{"POST", "red/auth/token/create", red, fields{}} })
	s.fill("memory", func(i int) call { return call{"POST", fmt.Sprintf("red/kv-v2/data/f/%d", i), red, large} })
	s.post(root, "sys/grove/namespace-limits/red", fields{"rate": 0})

	batch := make([]fields, 100)
	for i := range batch {
		batch[i] = fields{"input": "YQ=="}
	}
	var policy strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&policy, "path \"+/a%d/+/*\" { capabilities = [\"read\"] }\n", i)
	}
	combined := fields{"requests": slices.Repeat([]fields{{"path": "auth/token/lookup-self", "token": member}}, 200)}
	var loads []holderLoad
	for _, ld := range []struct {
		name    string
		clients int
		call    call
	}{
		{"lookups", 32, call{"GET", "red/auth/token/lookup-self", red, nil}},
		{"lookups by a member of the most groups", 32, call{"GET", "red/auth/token/lookup-self", member, nil}},
		{"reads by that member, with 1,500 templates", 32, call{"GET", "red/cubbyhole/a", member, nil}},
		{"combined requests of 200 lookups by that member", 8, call{"POST", "sys/grove/requests", "", combined}},
		{"renewals", 32, call{"POST", "red/auth/token/renew-self", red, fields{}}},
		{"creates beyond the limit", 32, call{"POST", "red/auth/token/create", red, fields{}}},
		{"reads of 60 kB", 32, call{"GET", "red/kv-v2/data/large", red, nil}},
		{"writes of 60 kB beyond the limit", 32, call{"POST", "red/kv-v2/data/more", red, large}},
		{"policies of 1,000 rules", 8, call{"POST", "red/sys/policies/acl/long", red, fields{"policy": policy.String()}}},
		{"lists of all accessors", 8, call{"LIST", "red/auth/token/accessors", red, nil}},
		{"lists of all mounts", 8, call{"GET", "red/sys/mounts", red, nil}},
		{"searches of all tokens", 8, call{"GET", "red/sys/grove/tokens?filter=meta.team%3D%3D%22none%22", red, nil}},
		{"deep reads with the costliest inline rules", 8, call{"GET", "red/kv-v2/data/" + deepFolder + "s", narrowed, nil}},
		{"password logins", 8, call{"POST", "red/auth/userpass/login/amy", "", fields{"password": "right"}}},
		{"batches of 100 RSA-4096 signatures", 8, call{"POST", "red/transit/sign/rsa", red, fields{"batch_input": batch}}},
		{"certificates with new RSA-4096 keys", 8, call{"POST", "red/pki/issue/rsa", red, fields{"common_name": "a.test"}}},
	} {
		loads = append(loads, holderLoad{
			name: fmt.Sprintf("%d %s", ld.clients, ld.name), clients: ld.clients,
			next: func(int, int, int) call { return ld.call },
		})
	}
	return loads
}

// addBusiestMember returns a token of red whose entity has 1,000 groups, and nearly as many templates as are allowed.
func (s *setup) addBusiestMember(red string) string {
	var templates strings.Builder
	for i := range 1500 {
		fmt.Fprintf(&templates, "path \"{{identity.entity.id}}/%d\" { capabilities = [\"read\"] }\n", i)
	}
	s.post(red, "red/sys/policies/acl/templates", fields{"policy": templates.String()})
	s.post(red, "red/auth/userpass/users/bob", fields{"password": "right", "token_policies": "templates"})
	login := s.post("", "red/auth/userpass/login/bob", fields{"password": "right"})
	s.post(login.Text("auth", "client_token"), "red/cubbyhole/a", fields{"a": "b"})
	for i := range 1000 {
		s.post(red, "red/identity/group", fields{
			"member_entity_ids": []string{login.Text("auth", "entity_id")},
			"policies":          fmt.Sprintf("a%d,b%[1]d,c%[1]d", i),
		})
	}
	return login.Text("auth", "client_token")
}

// fill sends requests from many clients until the namespace has reached the named limit.
func (s *setup) fill(limit string, next func(i int) call) {
	if s.err != nil {
		return
	}
	const clients = 32
	errs := make([]error, clients)
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			var r grovetest.Response
			for i := client; errs[client] == nil; i += clients {
				r, errs[client] = next(i).send(s.ctx, s.cluster.Nodes[0])
			}
			if r.Status == http.StatusTooManyRequests && strings.Contains(r.Raw, limit) {
				errs[client] = nil
			}
		})
	}
	running.Wait()
	s.err = errors.Join(errs...)
}
