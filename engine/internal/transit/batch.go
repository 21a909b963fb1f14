package transit

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// result is the data of a response, or of one item of a batch.
type result = map[string]any

// operation is what a route does for each item of a request.
type operation struct {
	run func(item engine.Values) (result, error)
	// failed holds the fields that the result of a refused item has besides its error.
	failed result
	// refusesPartly is true if a refused item changes the status of the batch, as in Vault.
	refusesPartly bool
	// isHMAC reports whether an item computes or verifies an HMAC. It may be nil.
	isHMAC func(item engine.Values) bool
	// warnings concern the whole request.
	warnings []string
}

const partialStatusField = "partial_failure_response_code"

// cheapBatch is the number of items that need no turn on a CPU slot, unless the key is an RSA key.
const cheapBatch = 8

// cheapText is the length of the longest text that needs no such turn.
const cheapText = 1 << 20

// dataFields hold the data of clients, which may be as long as a request.
var dataFields = []string{"plaintext", "ciphertext", "input", "context", "associated_data", "backup", engine.BatchField}

func hasLongText(item engine.Values) bool {
	return slices.ContainsFunc(dataFields, func(name string) bool {
		text, _ := item[name].(string)
		return len(text) > cheapText
	})
}

// serve runs an operation for the request, or for each item of its batch.
func (k *key) serve(ctx context.Context, op operation) (*engine.Response, error) {
	items, isBatch := k.rq.Items()
	if len(items) == 0 {
		return nil, engine.Invalid("missing batch input to process")
	}
	for _, f := range k.uselessBesideBatch(items) {
		if err := k.checkUseless(f); err != nil {
			return nil, err
		}
	}
	turns, results, refused := turnsOf(k.rq), make([]result, len(items)), 0
	defer turns.stop()
	for i, item := range items {
		if k.typ.isRSA() || len(items) > cheapBatch || hasLongText(item) {
			if err := turns.wait(ctx); err != nil {
				return nil, err
			}
		}
		var r result
		err := k.checkUseless(k.uselessContext(item, op.isHMAC != nil && op.isHMAC(item)))
		if err == nil {
			r, err = op.run(item)
		}
		switch refusal, _ := errors.AsType[*fsm.Error](err); {
		case err == nil && !isBatch:
			return &engine.Response{Data: r, Warnings: append(k.warnings, op.warnings...)}, nil
		case err != nil && isBatch && refusal != nil && refusal.Code == fsm.Invalid:
			r = result{"error": refusal.Message}
			maps.Copy(r, op.failed)
			refused++
		case err != nil:
			return nil, err
		}
		r[engine.ReferenceField], results[i] = item.Text(engine.ReferenceField), r
	}
	rs := &engine.Response{Data: result{"batch_results": results}, Warnings: append(k.warnings, op.warnings...)}
	if refused > 0 && op.refusesPartly {
		setPartialStatus(k.rq, rs, refused < len(items))
	}
	return rs, nil
}

// setPartialStatus sets the status of a batch with refused items.
func setPartialStatus(rq *engine.Request, rs *engine.Response, anySucceeded bool) {
	rs.Status = http.StatusBadRequest
	if !rq.Has(partialStatusField) || !anySucceeded {
		return
	}
	withoutBody := []int64{http.StatusNoContent, http.StatusResetContent, http.StatusNotModified}
	if code := rq.Integer(partialStatusField); code >= 200 && code <= 599 && !slices.Contains(withoutBody, code) {
		rs.Status = int(code)
		return
	}
	rs.Warnings = append(rs.Warnings, partialStatusField+" was ignored: want a status from 200 to 599 that has a body")
}

// requiredBytes decodes a base64 field of an item, which may be empty but not absent.
func requiredBytes(item engine.Values, name string) ([]byte, error) {
	if !item.Has(name) {
		return nil, engine.Invalid("missing %s: send the data in base64", name)
	}
	return item.Base64(name)
}
