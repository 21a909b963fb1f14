package acl

import "github.com/tokengrove/grove/engine"

// allowsData judges the parameters of r. Each item of a batch must pass as a request of its own, or a
// batch would escape all constraints on the fields of its items.
func (p *permission) allowsData(r *Request) bool {
	if r.Opaque {
		return !p.constrainsParameters()
	}
	items, hasItems := r.Data[engine.BatchField].([]any)
	mayJudgeItems := hasItems && r.Decoder != nil && p.constrainsParameters()
	if !mayJudgeItems || r.Decoder.Decoding().Fields[engine.BatchField] != engine.Batch {
		return p.allowsParameters(r) && p.allowsUsedValues(r)
	}
	outer, inner := p.splitRequired(r)
	if !outer.allowsParameters(r) || !outer.allowsUsedValues(r) {
		return false
	}
	single := Request{Op: r.Op, Decoder: &Decoding{Fields: engine.ItemFields}}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		single.Data = map[string]any{}
		for name := range engine.ItemFields { // order: the result is a map
			if v, sent := fields[name]; sent {
				single.Data[name] = v
			}
		}
		if !inner.allowsParameters(&single) || !inner.allowsUsedValues(&single) {
			return false
		}
	}
	return true
}

// splitRequired divides the required parameters of p between a request with a batch (outer) and its
// items (inner). Each parameter is required in the place from which the handler reads it.
func (p *permission) splitRequired(r *Request) (outer, inner permission) {
	outer, inner = *p, *p
	outer.required, inner.required = nil, nil
	for _, name := range p.required {
		_, sent := r.Data[name]
		isItemField := engine.ItemFields[name] != 0
		inherited := name == engine.InheritedField && sent
		if !isItemField || inherited {
			outer.required = append(outer.required, name)
		} else {
			inner.required = append(inner.required, name)
		}
	}
	return outer, inner
}
