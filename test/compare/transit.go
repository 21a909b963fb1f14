package main

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"strings"
)

// A value such as "32 bytes" stands for that many bytes in base64; see transitBody.
var (
	cipherKeys  = choices{"type": {"aes128-gcm96", "aes256-gcm96", "chacha20-poly1305", "xchacha20-poly1305", "rsa-2048"}}
	signingKeys = choices{"type": {"ed25519", "ed25519", "ecdsa-p256", "ecdsa-p256", "ecdsa-p384", "ecdsa-p521",
		"rsa-2048", "rsa-2048"}}
	derivations = choices{"mode": {"derived", "convergent"}}
	keyConfigs  = choices{"min_decryption_version": {0, 1, 2}, "min_encryption_version": {0, 1, 2}}
	keyUses     = choices{
		"context": {"4 bytes", "100 bytes", "4 bytes", "", "not base64"}, "key_version": {0, 1, "1", 2, 3, -1},
		"unknown": {1},
	}
	encryptions = choices{
		"plaintext": {"", "1 bytes", "190 bytes", "191 bytes", "5000 bytes", "1000000 bytes", "YQ", "YWJj\n",
			"not base64", nil},
		"associated_data": {"8 bytes", "8 bytes", "", "not base64"}, "nonce": {"12 bytes", ""}, "type": {"aes256-gcm96"},
		"partial_failure_response_code": {200, 207},
	}
	digests = choices{
		"input":     {"", "20 bytes", "48 bytes", "64 bytes", "5000 bytes", "not base64", nil},
		"algorithm": {"sha2-224", "sha2-384", "sha2-512", "sha3-256", "sha1", "", "md5"},
	}
	signatures = choices{
		"hash_algorithm": {"sha1", "sha2-224", "sha2-256", "sha2-384", "sha2-512", "sha3-256", "sha3-512", "none", ""},
		"prehashed":      {true}, "signature_algorithm": {"pss", "pkcs1v15", "pkcs1v15", "", "x"},
		"marshaling_algorithm": {"asn1", "jws", "jws", ""}, "salt_length": {"auto", "hash", 20, "0", -1, 1000, "x"},
	}
	callForms = choices{
		"batch": {"one", "two", "one faulty"}, "altered": {"context", "associated_data", "input"},
		"hash": {"sha2-512", "sha3-384"},
	}
	newKeys = choices{
		"type": {"aes128-gcm96", "chacha20-poly1305", "ed25519", "ecdsa-p256", "hmac", "", "x"}, "derived": {true},
		"convergent_encryption": {true, false}, "exportable": {true}, "allow_plaintext_backup": {true},
		"auto_rotate_period": {"24h", 0, "30d", "1m"}, "key_size": {0, 32, 8}, "context": {"YQ=="},
	}
	keyChanges = choices{
		"min_decryption_version": {0, 2, 3, -1}, "min_encryption_version": {0, 1, 2, 3}, "deletion_allowed": {true},
		"exportable": {true, false}, "allow_plaintext_backup": {true, false}, "auto_rotate_period": {"1h", 0, "1s"},
	}
)

var transitScenarios = []scenario{
	{"transit/encrypt", transitDraws(cipherKeys, draw{"request", 0, 2, encryptions},
		draw{"call", 0, 2, callForms}), playEncrypt},
	{"transit/datakey", transitDraws(cipherKeys,
		draw{"request", 0, 2, choices{"bits": {128, 256, 512, "512", 64}, "associated_data": {"8 bytes"}}},
		draw{"call", 0, 1, choices{"wrapped": {true}}},
	), playDataKey},
	{"transit/sign", transitDraws(signingKeys,
		draw{"request", 0, 1, digests}, draw{"request", 0, 3, signatures}, draw{"call", 0, 2, callForms},
	), func(t *trial) { t.signAndVerify("sign", "signature") }},
	{"transit/hmac", transitDraws(choices{"type": {"hmac", "aes256-gcm96", "ed25519", "ecdsa-p256"}},
		draw{"request", 0, 2, digests}, draw{"call", 0, 2, callForms},
	), func(t *trial) { t.signAndVerify("hmac", "hmac") }},
	{"transit/keys", []draw{{"request", 0, 3, newKeys}, {"config", 0, 2, keyChanges}}, playKeys},
}

func transitDraws(keys choices, more ...draw) []draw {
	return append([]draw{{"key", 1, 1, keys}, {"key", 0, 1, derivations}, {"config", 0, 1, keyConfigs},
		{"request", 0, 1, keyUses}}, more...)
}

// keySettings returns the request that creates the case's key. A mode that the type lacks is left out.
func keySettings(in inputs) object {
	keyType, mode := cmp.Or(in.text("key.type"), "aes256-gcm96"), in.text("key.mode")
	symmetric := strings.HasPrefix(keyType, "aes") || strings.Contains(keyType, "chacha")
	settings := object{
		"type": keyType, "exportable": true, "allow_plaintext_backup": true,
		"derived":               mode != "" && (symmetric || keyType == "ed25519"),
		"convergent_encryption": mode == "convergent" && symmetric,
	}
	if keyType == "hmac" {
		settings["key_size"] = 32
	}
	return settings
}

// restoreKey gives both servers a new copy of a key with two versions, which the peer has generated.
func (t *trial) restoreKey() (name string, ok bool) {
	settings := keySettings(t.inputs)
	id := encode(settings)
	if t.backups[id] == "" {
		original := t.newName()
		t.require(t.peer, post("transit/keys/"+original, settings))
		t.require(t.peer, post("transit/keys/"+original+"/rotate", object{}))
		t.backups[id] = t.require(t.peer, get("transit/backup/"+original)).text("backup")
	}
	name = t.newName()
	ok = t.step("transit restore", post("transit/restore/"+name, object{"backup": t.backups[id]})).accepted()
	if config := t.inputs.part("config", nil); ok && len(config) > 0 {
		ok = t.step("transit config", post("transit/keys/"+name+"/config", config)).accepted()
	}
	return name, ok
}

// transitBody returns the case's request. A derived key gets a context by default.
func (t *trial) transitBody(defaults object) object {
	if keySettings(t.inputs)["derived"] == true {
		defaults["context"] = "8 bytes"
	}
	body := t.inputs.part("request", defaults)
	for name, value := range body {
		var size int
		if _, err := fmt.Sscanf(fmt.Sprint(value), "%d bytes", &size); err == nil {
			body[name] = base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xfb}, size))
		}
	}
	return body
}

// batched moves the fields of an item into batch_input, if the case is a batch.
func (t *trial) batched(body object) object {
	form := t.inputs.text("call.batch")
	if form == "" {
		return body
	}
	body, item := maps.Clone(body), object{"reference": "a"}
	for _, name := range []string{"plaintext", "ciphertext", "input", "signature", "hmac", "context", "associated_data", "nonce"} {
		if value, ok := body[name]; ok {
			item[name] = value
			delete(body, name)
		}
	}
	second := maps.Clone(item)
	for _, name := range []string{"plaintext", "ciphertext", "input"} {
		if form == "one faulty" && second[name] != nil {
			second[name] = "not base64"
		}
	}
	body["batch_input"] = []object{item, second}
	if form == "one" {
		body["batch_input"] = []object{item}
	}
	return body
}

// firstResult returns the first result of a batch as an answer, and any other answer as it is.
func firstResult(r response) response {
	if results, _ := r.Data["batch_results"].([]any); len(results) > 0 {
		r.Data, _ = results[0].(object)
	}
	return r
}

// presenting returns the request that takes a product back, with the options that have made it.
func (t *trial) presenting(body object, field, value string) object {
	body = maps.Clone(body)
	delete(body, "plaintext")
	body[field] = value
	if altered := t.inputs.text("call.altered"); body[altered] != nil {
		body[altered] = base64.StdEncoding.EncodeToString(make([]byte, 32))
	}
	return t.batched(body)
}

// crossCheck presents each server's product to both servers. Grove must decrypt or verify the peer's
// product even if Grove has refused to make one, and even if the peer rejects its own.
func (t *trial) crossCheck(route, path string, body object, field string, made pair) {
	groves, peers := firstResult(made.grove).text(field), firstResult(made.peer).text(field)
	if peers == "" {
		return
	}
	step, path := "transit "+route, "transit/"+route+"/"+path
	result := firstResult(t.step(step+" of the peer's", post(path, t.presenting(body, field, peers))).grove)
	switch {
	case body[t.inputs.text("call.altered")] != nil:
	case result.Data["valid"] == true || result.Data["plaintext"] != nil:
		t.readBack++
	default:
		t.compare(step+" of the peer's", facts{"readable": false}, facts{"readable": true})
	}
	if groves != "" {
		t.step(step+" of Grove's", post(path, t.presenting(body, field, groves)))
	}
}

func playEncrypt(t *trial) {
	key, ok := t.restoreKey()
	if !ok {
		return
	}
	var random []string
	if keySettings(t.inputs)["convergent_encryption"] == false {
		random = []string{"ciphertext"}
	}
	body := t.transitBody(object{"plaintext": "16 bytes"})
	made := t.step("transit encrypt", post("transit/encrypt/"+key, t.batched(body)), random...)
	t.crossCheck("decrypt", key, body, "ciphertext", made)
	if ciphertext := firstResult(made.peer).text("ciphertext"); ciphertext != "" {
		t.step("transit rewrap", post("transit/rewrap/"+key, t.presenting(body, "ciphertext", ciphertext)), random...)
	}
}

func playDataKey(t *trial) {
	key, ok := t.restoreKey()
	if !ok {
		return
	}
	path, body := "transit/datakey/plaintext/", t.transitBody(object{})
	if t.inputs["call.wrapped"] == true {
		path = "transit/datakey/wrapped/"
	}
	made := t.step("transit datakey", post(path+key, body), "ciphertext", "plaintext")
	if made.accepted() {
		t.compare("transit datakey", facts{"size": len(made.grove.text("ciphertext"))},
			facts{"size": len(made.peer.text("ciphertext"))})
	}
	t.crossCheck("decrypt", key, body, "ciphertext", made)
}

func (t *trial) signAndVerify(route, field string) {
	path, ok := t.restoreKey()
	if !ok {
		return
	}
	if hash := t.inputs.text("call.hash"); hash != "" {
		path += "/" + hash
	}
	var random []string
	if t.inputs["key.type"] != "ed25519" {
		random = []string{"signature"}
	}
	body := t.transitBody(object{"input": "32 bytes"})
	made := t.step("transit "+route, post("transit/"+route+"/"+path, t.batched(body)), random...)
	t.crossCheck("verify", path, body, field, made)
}

func playKeys(t *trial) {
	path := "transit/keys/" + t.newName()
	if t.step("transit create", post(path, t.inputs.part("request", nil)), "public_key").accepted() {
		t.step("transit rotate", post(path+"/rotate", object{}), "public_key")
		t.step("transit config", post(path+"/config", t.inputs.part("config", nil)), "public_key")
	}
}
