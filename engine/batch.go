package engine

import "maps"

// BatchField is the field of the kind Batch, whose items a handler serves like as many requests.
const BatchField = "batch_input"

// ItemFields are the fields of a batch item. A handler takes them from each item and not from the
// request, and policies judge them in each item. The exception is InheritedField.
var ItemFields = Fields{
	"plaintext": Text, "ciphertext": Text, "input": Text, "signature": Text, "hmac": Text, "context": Text,
	"associated_data": Text, "nonce": Text, "padding_scheme": Text, "decrypt_padding_scheme": Text,
	InheritedField: Integer,
}

const (
	// InheritedField is the field of the request that counts for each item that does not set it.
	InheritedField = "key_version"
	// ReferenceField is a text in an item that only its result repeats.
	ReferenceField = "reference"
)

// Items returns the items of BatchField. Without a batch, the request is the only item.
func (v Values) Items() (items []Values, isBatch bool) {
	batch, _ := v[BatchField].([]Values)
	if batch == nil {
		return []Values{v}, false
	}
	for _, item := range batch {
		if v.Has(InheritedField) && item.Integer(InheritedField) == 0 {
			item = maps.Clone(item)
			item[InheritedField] = v[InheritedField]
		}
		items = append(items, item)
	}
	return items, true
}
