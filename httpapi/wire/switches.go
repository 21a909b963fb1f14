package wire

// Switch is the state of a switch, with its meaning.
type Switch struct {
	Name    string `json:"name"`
	Enforce bool   `json:"enforce"`
	On      string `json:"on"`
	Off     string `json:"off"`
}

// Rule returns the sentence that holds in the present state.
func (s Switch) Rule() string {
	if s.Enforce {
		return s.On
	}
	return s.Off
}

// SwitchList is the table of switches.
type SwitchList struct {
	Switches []Switch `json:"switches"`
}

// SwitchEffects lists the objects for which a switch makes a difference.
type SwitchEffects struct {
	Enforce bool           `json:"enforce"`
	Count   int            `json:"count"`
	Objects []SwitchEffect `json:"objects"` // at most as many as the request asks for
}

// AffectedToken is the SwitchEffect.Kind of a token. Pages link to it.
const AffectedToken = "token"

// SwitchEffect is the difference that a switch makes for one object.
type SwitchEffect struct {
	Kind   string `json:"kind"` // AffectedToken, "role" and so on
	ID     string `json:"id"`   // the accessor of a token, and the path of other objects
	Name   string `json:"name"`
	Effect string `json:"effect"` // a sentence that is true while the switch is on
}
