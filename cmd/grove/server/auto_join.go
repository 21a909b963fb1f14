package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/discover"
)

const (
	defaultAutoJoinScheme = "https"
	defaultAutoJoinPort   = 8200
)

const (
	// discoveryInterval is the shortest time between two questions to a provider.
	discoveryInterval = 3 * time.Second
	// discoveryTimeout bounds one question. It covers silent name servers before one that answers.
	discoveryTimeout = 30 * time.Second
	// maxDiscovered bounds the hosts of one block, in case its selector is too wide.
	maxDiscovered = 32
)

// autoJoinOptions are the options of a retry_join block that discovers its addresses.
type autoJoinOptions struct {
	Text, Scheme string
	Port         int
	source       *discover.Source
}

func (o *autoJoinOptions) parse() (err error) {
	switch {
	case o.Scheme != "" && o.Scheme != "http" && o.Scheme != "https":
		return fmt.Errorf("auto_join_scheme is %q, and must be http or https", o.Scheme)
	case o.Port < 0 || o.Port > 65535:
		return errors.New("auto_join_port must be from 1 to 65535")
	}
	if o.source, err = discover.Parse(o.Text); err != nil {
		return fmt.Errorf("auto_join: %w", err)
	}
	return nil
}

// hostPort adds the port to a discovered host that has none.
func (o *autoJoinOptions) hostPort(host string) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	return net.JoinHostPort(host, strconv.Itoa(cmp.Or(o.Port, defaultAutoJoinPort)))
}

// autoJoin holds the last result of a block's provider.
type autoJoin struct {
	options   autoJoinOptions
	transport *blockTransport
	hosts     []string // with ports
	reported  string   // the last result in the log
	// answered is closed when the provider has answered the last question. It is nil before the first.
	answered chan struct{}
	asked    time.Time // the end of the last question
	asking   bool
}

// discovery finds the addresses of all auto_join blocks.
type discovery struct {
	services discover.Services
	log      hclog.Logger

	mu     sync.Mutex // guards the results of the blocks
	blocks []*autoJoin
}

// addresses implements cluster.Join.Discover. If a provider fails or is slow, its last hosts stay in use. A slow
// question goes on, and serves a later call.
func (d *discovery) addresses(ctx context.Context) (urls []string) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for _, answered := range d.ask() {
		select {
		case <-answered:
		case <-ctx.Done():
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range d.blocks {
		for _, host := range b.hosts {
			urls = append(urls, cmp.Or(b.options.Scheme, defaultAutoJoinScheme)+"://"+host)
		}
	}
	return urls
}

// ask starts the questions that are due, and returns a channel for the answer of each block.
func (d *discovery) ask() (answers []<-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range d.blocks {
		if !b.asking && time.Since(b.asked) >= discoveryInterval {
			b.asking, b.answered = true, make(chan struct{})
			go d.refresh(b) // ends within discoveryTimeout
		}
		answers = append(answers, b.answered)
	}
	return answers
}

func (d *discovery) refresh(b *autoJoin) {
	ctx, cancel := context.WithTimeout(context.Background(), discoveryTimeout)
	defer cancel()
	found, err := b.options.source.Find(ctx, d.services)
	d.mu.Lock()
	defer d.mu.Unlock()
	defer close(b.answered)
	b.asking, b.asked = false, time.Now()
	if err == nil {
		b.hosts = nil
		for _, host := range found[:min(len(found), maxDiscovered)] {
			b.hosts = append(b.hosts, b.options.hostPort(host))
		}
	}
	result, provider := fmt.Sprint(b.hosts, err), b.options.source.Provider()
	switch {
	case result == b.reported:
	case err != nil:
		d.log.Warn("auto_join cannot look for nodes", "provider", provider, "error", err)
	case len(found) == 0 || len(found) > maxDiscovered:
		d.log.Warn("auto_join found no host or too many: check its arguments", "provider", provider,
			"found", len(found), "limit", maxDiscovered)
	default:
		d.log.Info("auto_join found hosts", "provider", provider, "hosts", b.hosts)
	}
	b.reported = result
}

// transportFor returns the transport of the block that has found a host, or nil.
func (d *discovery) transportFor(host string) *blockTransport {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range d.blocks {
		if slices.Contains(b.hosts, host) {
			return b.transport
		}
	}
	return nil
}
