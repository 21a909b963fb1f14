package acl

// indirectDefault is an indirect value that the server chooses because the request has none. It is
// judged like one of Decoding.Defaults, so a rule that forbids the field itself admits it.
type indirectDefault interface{ Default() any }

// allowsIndirect judges the values that a request sets by way of other fields; see Decoding.Indirect.
// A group counts only if the rule restricts the value of one of its fields. A rule that merely lists
// the permitted fields, such as csr, says nothing about their content.
func (p *permission) allowsIndirect(r *Request) bool {
	if r.Decoder == nil || len(p.denied)+len(p.allowed) == 0 {
		return true
	}
	d, values := r.Decoder.Decoding(), *p
	values.required = nil
	for _, group := range d.Indirect {
		decoding := &Decoding{Fields: d.Fields, Defaults: map[string]any{}}
		restricted, sent := false, Request{Op: r.Op, Data: map[string]any{}, Decoder: decoding}
		for name, v := range group { // order: the result does not depend on it
			_, denied := p.denied[name]
			restricted = restricted || denied || len(p.allowed[name]) > 0
			if fallback, ok := v.(indirectDefault); ok {
				decoding.Defaults[name] = fallback.Default()
			} else if v != nil {
				sent.Data[name] = v
			}
		}
		if restricted && (!values.allowsParameters(&sent) || !values.allowsUsedValues(&sent)) {
			return false
		}
	}
	return true
}
