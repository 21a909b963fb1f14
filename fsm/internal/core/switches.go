package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/setting"
)

// SwitchesVersion is the cluster version from which PutSwitch exists, and a restore keeps switches on.
const SwitchesVersion = 7

// Switch names a rule that a new cluster enforces from its start. An upgraded cluster enforces it
// only after its operator turns it on, because a legitimate set-up may rely on the earlier behavior.
type Switch string

// The switches. Their names are on disk.
const (
	// SwitchDelegation makes the ceilings of tokens take effect.
	SwitchDelegation Switch = "delegation"
	// SwitchAPIKeys keeps a new API key from inheriting the rights of its creator, and makes an
	// import need the rights that the creation of its keys would need.
	SwitchAPIKeys Switch = "api-keys"
	// SwitchParameterDefaults applies the parameter rules of policies also to the default value of
	// an omitted field.
	SwitchParameterDefaults Switch = "parameter-defaults"
	// SwitchCreators refuses the orphans of earlier releases while their creator's entity is not
	// active, and makes rate limits follow token.Login.Account.
	SwitchCreators Switch = "creators"
	// SwitchKVFolders gives a request for a KV folder all the costs and conditions of the single
	// requests that it stands for.
	SwitchKVFolders Switch = "kv-folders"
	// SwitchLoginProof gives a token only the rights that its own login is known to have proved. In
	// identity tokens, the claims about an entity then always have the entity's values, and identity
	// tokens without an origin end.
	SwitchLoginProof Switch = "login-proof"
	// SwitchMachines keeps machines that share an entity from acting on each other's tokens.
	SwitchMachines Switch = "machines"
	// SwitchSignedLogins keeps every token from shedding its limits by logging in with a certificate
	// or an identity token that Grove has signed for it.
	SwitchSignedLogins Switch = "signed-logins"
	// SwitchCustomerNames shows applications the name of a customer only for the tokens of that customer.
	SwitchCustomerNames Switch = "customer-names"
)

// switchEntry describes one switch. Its state is a setting, so snapshots contain it.
type switchEntry struct {
	name    Switch
	setting string // the key in the table of settings
	version uint32 // the cluster version that introduces it
}

// switches lists every switch once.
var switches = []switchEntry{
	{SwitchDelegation, "delegation", DelegationVersion},
	{SwitchAPIKeys, "api-keys", KeyRightsVersion},
	{SwitchParameterDefaults, "parameter-defaults", SwitchesVersion},
	{SwitchCreators, "creators", CreatorVersion},
	{SwitchKVFolders, "kv-folders", ExtraRequestsVersion},
	{SwitchLoginProof, "login-proof", ProofVersion},
	{SwitchMachines, "machines", SwitchesVersion},
	{SwitchSignedLogins, "signed-logins", OriginVersion},
	{SwitchCustomerNames, "customer-names", OriginVersion},
}

// enforceValue is the value of the setting of a switch that is on.
const enforceValue = "enforce"

// switchKey is the key of changes of the switches other than SwitchDelegation. Such a change makes
// every earlier decision stale.
const switchKey = "s"

// Switches returns the names of all switches.
func Switches() []Switch {
	names := make([]Switch, len(switches))
	for i, e := range switches {
		names[i] = e.name
	}
	return names
}

func (s Switch) entry() (switchEntry, bool) {
	i := slices.IndexFunc(switches, func(e switchEntry) bool { return e.name == s })
	if i < 0 {
		return switchEntry{}, false
	}
	return switches[i], true
}

// Version returns the cluster version that introduces the switch, 0 for an unknown name.
func (s Switch) Version() uint32 {
	e, _ := s.entry()
	return e.version
}

// Enforces reports whether a switch is on.
func (m *Machine) Enforces(s Switch) bool { return m.settings.enforces(s) }

func (t settingTable) enforces(s Switch) bool {
	e, _ := s.entry()
	value, _ := t.Get(e.setting)
	return value != nil
}

// enforceSwitchesIfNew turns the switches on when a new cluster gets its first cluster version. A
// cluster is new if it has created no token but its first root token.
func (m *Machine) enforceSwitchesIfNew(version uint32) {
	if !m.isNew() {
		return
	}
	for _, e := range switches {
		if version >= e.version {
			_ = m.settings.put(&m.Meta, setting.Entry{Key: e.setting, Value: []byte(enforceValue)}) // cannot fail: the table is empty at version 0
		}
	}
}

// PutSwitch turns a switch on or off.
type PutSwitch struct {
	Caller  Caller `cbor:"1,keyasint,omitzero"`
	Switch  Switch `cbor:"2,keyasint"`
	Enforce bool   `cbor:"3,keyasint,omitempty"`
}

func (*PutSwitch) Kind() Kind                 { return KindPutSwitch }
func (*PutSwitch) GoingBack(*Machine) Outcome { return FromPresent }
func (c *PutSwitch) Sender() Caller           { return c.Caller }

func (c *PutSwitch) Apply(m *Machine, _ *ApplyContext) Result {
	e, known := c.Switch.entry()
	switch {
	case !known:
		return Refuse(Invalid, refusal.UnknownSwitch, string(c.Switch))
	case !m.Meta.Supports(max(e.version, SwitchesVersion)):
		return Refuse(Invalid, refusal.SwitchUnsupported, string(c.Switch), max(e.version, SwitchesVersion))
	}
	return m.setSwitch(c.Switch, c.Enforce)
}

func (m *Machine) setSwitch(s Switch, enforce bool) Result {
	if enforce == m.Enforces(s) {
		return Result{}
	}
	e, _ := s.entry()
	state := setting.Entry{Key: e.setting}
	if enforce {
		state.Value = []byte(enforceValue)
	}
	if err := m.settings.put(&m.Meta, state); err != nil {
		return RefuseFor(Invalid, err)
	}
	m.Meta.Events.Add(Event{Type: EventPolicyChanged, Cause: string(s), More: true})
	if s == SwitchDelegation {
		return m.Rules.BumpEpoch(delegationKey)
	}
	return m.Rules.BumpEpoch(switchKey)
}

// keepSwitches turns on the switches that the present state enforces, so that a restore opens
// nothing that the operator has closed since. The snapshot of another cluster brings its own
// switches, because the set-ups of that cluster may rely on them.
//
// A token from before a switch existed may need a preparation, such as AddCeilings, that the
// snapshot lacks. Turning the switch off and on again repeats that preparation.
func (t *settingTable) keepSwitches(mg *RestoreMerge) {
	if !mg.SameCluster || !mg.Restored.Meta.Supports(SwitchesVersion) {
		return
	}
	for _, e := range switches {
		if !mg.Present.Enforces(e.name) || t.enforces(e.name) {
			continue
		}
		// A full table leaves the switch off, and DescribeRestore reports that.
		if t.put(&mg.Restored.Meta, setting.Entry{Key: e.setting, Value: []byte(enforceValue)}) == nil {
			mg.Kept.Add(changeOfSwitch, RestoreKeeps, string(e.name))
		}
	}
}
