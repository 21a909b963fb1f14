package reference

import (
	"encoding/json"
	"strings"
)

// firstKey returns the first unseal key in a response with or without the envelope.
func (l *lab) firstKey(r response) string {
	var body struct {
		Keys []string
		Data struct{ Keys []string }
	}
	err := json.Unmarshal(r.body, &body)
	keys := append(body.Keys, body.Data.Keys...)
	if err != nil || len(keys) == 0 {
		l.Fatalf("got %s (%v), want unseal keys", r.body, err)
	}
	return keys[0]
}

// prepareUnseal gives the page a node that one unseal key seals.
func prepareUnseal(l *lab) {
	l.use(startNode(l.T, "grove1", `seal "shamir" {}`))
	created := l.call(l.T, "", "POST sys/init", object{"secret_shares": 1})
	key := l.firstKey(created)
	l.root = created.at("root_token")
	unseal := func() { l.call(l.T, "", "POST sys/unseal", object{"key": key}) }
	unseal()
	l.before["POST sys/rekey/init"] = unseal // it follows sys/seal
	l.values["<unseal key>"] = func() string { return key }
	l.values["<new unseal key>"] = func() string { return key }
	l.values["<nonce of the rekey>"] = func() string { return l.asRoot("GET sys/rekey/init", nil).at("nonce") }
	l.values["<verification nonce>"] = func() string { return l.asRoot("GET sys/rekey/verify", nil).at("nonce") }
	l.values["<one-time pad>"] = func() string {
		return l.last["POST sys/generate-root-token/attempt"].at("data", "otp")
	}
	for family := range strings.FieldsSeq("sys/rekey sys/rekey-recovery-key sys/rotate/root sys/rotate/recovery") {
		l.before["POST "+family+"/verify"] = func() { key = l.firstKey(l.last["POST "+family+"/update"]) }
		l.before["DELETE "+family+"/verify"] = func() {
			request := object{"secret_shares": 1, "require_verification": true}
			nonce := l.asRoot("POST sys/rekey/init", request).at("nonce")
			l.asRoot("POST sys/rekey/update", object{"key": key, "nonce": nonce})
		}
	}
}
