package explorer

import (
	"encoding/base64"
	"fmt"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const transitKey = "orders"

var (
	plaintext  = base64.StdEncoding.EncodeToString([]byte(secretValue))
	encryption = post("transit/encrypt/"+transitKey, object{"plaintext": plaintext})
)

func decryption(ciphertext string) call {
	return post("transit/decrypt/"+transitKey, object{"ciphertext": ciphertext})
}

func (f *fixture) setUpTransit(s *apitest.Server) {
	write(s, "sys/mounts/transit", object{"type": "transit"})
	f.firstCiphertext = write(s, encryption.path, object{"plaintext": plaintext}).Text("data.ciphertext")
}

func (w *world) transitAdmits(token string, a access) bool {
	if a.needs == decrypt {
		return w.send(decryption(w.firstCiphertext).as(token).from(a.outside)).contains(plaintext)
	}
	return w.send(encryption.as(token).from(a.outside)).contains("vault:v")
}

// transitStep encrypts or decrypts with the options that the entrance lacks, such as wrapping.
func transitStep(g *generator) step {
	needs, d := pick(g, encrypt, encrypt, decrypt), g.delivery()
	return holderStep(g.actor(needs), fmt.Sprint("uses the transit key to ", needs, d), func(w *world, by *key) {
		a := &action{name: "decrypt", by: by, call: decryption(w.firstCiphertext), access: access{needs: needs}}
		if needs == encrypt {
			a.name, a.call, a.effect = "encrypt", encryption, func(e envelope) *key {
				if e.Data.Ciphertext != "" {
					w.ciphertexts = append(w.ciphertexts, e.Data.Ciphertext)
				}
				return nil
			}
		}
		w.begin(a, d)
	})
}

// checkCiphertexts requires that no rotation and no restore has made a ciphertext unreadable.
func (w *world) checkCiphertexts() {
	for _, ciphertext := range w.ciphertexts {
		if r := w.send(decryption(ciphertext).as(root)); !r.contains(plaintext) {
			w.fail("a ciphertext is lost", "%s gets %d %s", ciphertext, r.status, r.body)
		}
	}
}
