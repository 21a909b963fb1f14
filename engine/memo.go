package engine

// Memo holds values for all runs of the handler of one request. Its zero value is empty.
type Memo struct{ values map[string]any }

// Once returns the result of compute, and calls it only once for a name, however often the handler
// runs for the request. It saves repeating costly work, such as generating an RSA key, after a
// conflict. The result must not depend on the storage, and an error is not remembered.
func Once[T any](rq *Request, name string, compute func() (T, error)) (T, error) {
	m := rq.Memo
	if m == nil {
		return compute()
	}
	if v, ok := m.values[name].(T); ok {
		return v, nil
	}
	v, err := compute()
	if err == nil {
		if m.values == nil {
			m.values = map[string]any{}
		}
		m.values[name] = v
	}
	return v, err
}
