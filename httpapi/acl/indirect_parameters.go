package acl

// indirectDefault is an indirect value that the server chooses because the request has none, such as
// the default principals of an SSH role. It is checked like a value in Decoding.Defaults: a rule that
// forbids clients to send the field does not refuse the default.
type indirectDefault interface{ Default() any }

// allowsIndirect checks the values that a request sets through other fields, such as the names in a
// CSR. Decoding.Indirect holds them in groups of related fields, and each group is checked like a
// request of its own.
//
// A group is checked only if the rule denies one of its fields or restricts the values of one. A rule
// that merely lists the permitted fields, such as csr, says nothing about their content.
func (p *permission) allowsIndirect(r *Request) bool {
	if r.Decoder == nil || len(p.denied)+len(p.allowed) == 0 {
		return true
	}
	d := r.Decoder.Decoding()
	valueRule := *p
	valueRule.required = nil // a group holds only some of the request's fields
	for _, group := range d.Indirect {
		decoding := &Decoding{Fields: d.Fields, Defaults: map[string]any{}}
		asRequest := Request{Op: r.Op, Data: map[string]any{}, Decoder: decoding}
		restricted := false
		for name, v := range group { // order: the result does not depend on it
			if _, denied := p.denied[name]; denied || len(p.allowed[name]) > 0 {
				restricted = true
			}
			if fallback, ok := v.(indirectDefault); ok {
				decoding.Defaults[name] = fallback.Default()
			} else if v != nil {
				asRequest.Data[name] = v
			}
		}
		if !restricted {
			continue
		}
		if !valueRule.allowsParameters(&asRequest) || !valueRule.allowsUsedValues(&asRequest) {
			return false
		}
	}
	return true
}
