package hosting

import (
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// IntentCount counts the intents of a mount that were lost while its list was full. A late answer does not lower the
// count, because nothing tells which intents it includes. The CBOR keys are on disk: never reuse one.
type IntentCount struct {
	Count uint64        `cbor:"1,keyasint,omitempty"`
	First token.Instant `cbor:"2,keyasint,omitempty"`
	Last  token.Instant `cbor:"3,keyasint,omitempty"`
	// MountPath is that of the intent that was added last.
	MountPath string `cbor:"4,keyasint,omitempty"`
}

func (c *IntentCount) include(other IntentCount) {
	if c.Count == 0 {
		*c = other
		return
	}
	*c = IntentCount{c.Count + other.Count, min(c.First, other.First), max(c.Last, other.Last), other.MountPath}
}

// UnlistedIntents is the IntentCount of a mount. Its CBOR keys continue those of IntentCount.
type UnlistedIntents struct {
	IntentCount
	Mount string `cbor:"10,keyasint"` // UUID
}

// Unlisted returns the counts that are not zero, in the order of their UUIDs.
func (us Uses) Unlisted() (all []UnlistedIntents) {
	for uuid, um := range ordered.All(us.byMount) {
		if um.Unlisted.Count > 0 {
			all = append(all, UnlistedIntents{um.Unlisted, uuid})
		}
	}
	return all
}

// countUnlisted also marks the record of the caller, so that an incident still learns of the intent.
func (us *Uses) countUnlisted(in *PluginIntent) {
	um, u := us.copyOf(in.Mount), useOf(in)
	if um.Path == "" { // the mount is gone, and its record is from before UsesVersion or forgotten
		um.Path = in.MountPath
	}
	u.LastUnlisted = in.At
	um.add(u)
	um.Unlisted.include(IntentCount{Count: 1, First: in.At, Last: in.At, MountPath: in.MountPath})
	us.put(um)
}

// dismissUnlisted subtracts a count that was read earlier, and returns it. The result is 0 if the count was emptied
// meanwhile, because it then stands for intents that the operator has not seen.
func (us *Uses) dismissUnlisted(read UnlistedIntents) uint64 {
	um := us.copyOf(read.Mount)
	if read.Count == 0 || um.Unlisted.Count < read.Count || um.Unlisted.First > read.First {
		return 0
	}
	if um.Unlisted.Count -= read.Count; um.Unlisted.Count == 0 {
		um.Unlisted = IntentCount{}
	}
	us.put(um)
	return read.Count
}
