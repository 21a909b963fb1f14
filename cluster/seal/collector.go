package seal

import (
	"crypto/rand"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/fsm"
)

// ErrWrongKey refuses a well-formed unseal key that belongs to none of the expected sets.
var ErrWrongKey = fsm.Errorf(fsm.Invalid, "invalid key: it is not one of the unseal keys of this node. "+
	"A node that was stopped or sealed during a rekey needs the earlier keys once more")

// Collector gathers unseal keys in memory until one set has reached its threshold. The zero value is
// ready, and is safe for concurrent use.
type Collector struct {
	mu     sync.Mutex
	shares []shamir.Share
	nonce  string // names the attempt while there are shares
}

// Add takes a key of one of the sets. With the last required key it returns those of that set, and
// starts anew. A wrong key is Invalid, and a repeated one changes nothing.
func (c *Collector) Add(key string, sets ...fsm.UnsealKeySet) ([]shamir.Share, error) {
	share, err := shamir.Parse(key)
	if err != nil {
		return nil, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	i := slices.IndexFunc(sets, func(set fsm.UnsealKeySet) bool { return set.Lists(share.Fingerprint()) })
	if i < 0 {
		return nil, ErrWrongKey
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.shares) == 0 {
		c.nonce = rand.Text()
	}
	if !slices.Contains(c.shares, share) {
		c.shares = append(c.shares, share)
	}
	shares := c.sharesOf(sets[i])
	if len(shares) < int(sets[i].Threshold) {
		return nil, nil
	}
	c.reset()
	return shares, nil
}

func (c *Collector) sharesOf(set fsm.UnsealKeySet) []shamir.Share {
	return slices.DeleteFunc(slices.Clone(c.shares), func(s shamir.Share) bool { return !set.Lists(s.Fingerprint()) })
}

// Reset erases the keys.
func (c *Collector) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reset()
}

func (c *Collector) reset() {
	clear(c.shares)
	c.shares = nil
}

// Describe sets the figures of st to those of the first set with the most keys.
func (c *Collector) Describe(st *fsm.AdmissionStatus, sets ...fsm.UnsealKeySet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, set := range sets {
		if progress := len(c.sharesOf(set)); i == 0 || progress > st.Progress {
			st.Shares, st.Threshold, st.Progress = len(set.Fingerprints), int(set.Threshold), progress
		}
	}
	if st.Progress > 0 {
		st.Nonce = c.nonce
	}
}
