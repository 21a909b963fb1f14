package engine

import "fmt"

// errNoSealer prevents a node without an encryption key from storing secrets in clear.
var errNoSealer = Unreachable("this node has no key for encrypting secrets yet")

// Seal encrypts a secret for storage under name. Open can decrypt it only with the same name and in
// the same mount.
func (rq *Request) Seal(name string, plain []byte) ([]byte, error) {
	if rq.Sealer == nil {
		return nil, errNoSealer
	}
	sealed, err := rq.Sealer.Seal(plain, rq.sealContext(name))
	if err != nil {
		return nil, fmt.Errorf("sealing %s: %w", name, err)
	}
	return sealed, nil
}

// Open decrypts the result of Seal.
func (rq *Request) Open(name string, sealed []byte) ([]byte, error) {
	if rq.Sealer == nil {
		return nil, errNoSealer
	}
	plain, err := rq.Sealer.Open(sealed, rq.sealContext(name))
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", name, err)
	}
	return plain, nil
}

func (rq *Request) sealContext(name string) []byte { return []byte(rq.Mount.UUID + "\x00" + name) }
