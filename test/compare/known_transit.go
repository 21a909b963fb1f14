package main

// item starts the fields of a result in a batch.
const item = `batch_results\.\d\.`

var (
	isBatch = withInput(`call\.batch`, ".+")

	// otherItemOutcome matches the traces of an item that one server has processed and the other has refused.
	otherItemOutcome = anyOf(
		inField(item+"(ciphertext|key_version|error)", ".*", absent),
		inField(item+"(ciphertext|key_version|error)", absent, ".*"),
		inField("status", "400|20[07]", "400|20[07]"))
)

var knownInTransit = []knownKind{
	known("convergent keys with `associated_data`", "another nonce", inStep("encrypt"), withInput(`key\.mode`, "convergent"),
		withInput(`request\.associated_data`, ".+"), inField("("+item+")?ciphertext", "vault:.*", "vault:.*")),
	known("`batch_input`", "key_version beside a batch", inStep("encrypt|rewrap"), isBatch, anyOf(
		allOf(withInput(`request\.key_version`, "1"),
			inField(item+"(ciphertext|key_version)", "1|vault:v1:.*", "2|vault:v2:.*")),
		allOf(unusableVersion, otherItemOutcome))),
	known("a refused item", "an HMAC with an unusable version", inStep("hmac"), isBatch, unusableVersion,
		onlyPeerRefuses("version")),
	known("a refused item", "an invalid option of a signature", inStep("sign"), isBatch,
		withInput(`request\.signature_algorithm`, "x"), onlyGroveRefuses("unsupported signature_algorithm")),
	known("a refused item", "associated_data with RSA", inStep("encrypt"), isBatch,
		withInput(`key\.type`, "rsa-.*"), withInput(`request\.associated_data`, ".+"), inField("status", "400", "200")),
	known("an empty `prehashed` input", "refused", withInput(`request\.prehashed`, "true"),
		withInput(`request\.input`, ""), anyOf(
			onlyGroveRefuses("the input is empty"), inField("readable", "false", "true"),
			inField(item+"error", "text", absent), inField(item+"(signature|key_version|valid)", "0|false|"+absent, ".*"))),
	known("a missing `input`", "refused", withInput(`request\.input`, ""),
		anyOf(onlyGroveRefuses("missing input"), inField("readable", "false", "true"))),
	known("a useless `context`", "for a new key", inStep("create"), withInput(`request\.context`, ".+"),
		onlyGroveRefuses("context has no effect")),
	known("`algorithm` in `verify`", "the peer rejects a correct HMAC", inStep("verify .*"),
		withInput(`request\.algorithm`, "sha.*"),
		not(withInput(`call\.altered`, "input")), inField("("+item+")?valid", "true", "false|"+absent)),
	known("`associated_data` in a `rewrap`", "authenticated", inStep("rewrap"),
		withInput(`request\.associated_data`, ".*"), anyOf(
			onlyPeerRefuses("message authentication failed"), otherItemOutcome,
			allOf(withInput(`call\.altered`, "associated_data"), onlyGroveRefuses("message authentication failed")))),
	known("`backup_info`", "absent", inField("backup_info", absent, "object")),
	known("mistakes of the client", "400 for 500", peerSays500),

	known(additions, "fields of a key", anyOf(
		inField("keep_versions", "0", absent),
		allOf(withInput(`(key|request)\.type`, "hmac"), inField("keys", "object", absent)))),
	known(additions, "fields of an item",
		anyOf(inField(item+"valid", "false", absent), inField(item+"public_key", ".+", absent))),
	known(additions, "an empty text", anyOf(
		allOf(withInput(`request\.marshaling_algorithm`, ""), onlyPeerRefuses("invalid marshaling type")),
		allOf(withInput(`request\.(hash_)?algorithm`, ""), onlyPeerRefuses("(unsupported|invalid hash) algorithm")),
		allOf(withInput(`request\.type`, ""), onlyPeerRefuses("unknown key type")))),
	known(additions, "an HMAC key without key_size",
		not(withInput(`request\.key_size`, "[1-9].*")), onlyPeerRefuses("invalid key size for HMAC key")),
}

// unusableVersion matches a key_version that the key lacks, or that its settings exclude.
var unusableVersion = anyOf(
	withInput(`request\.key_version`, "3|-1"),
	allOf(withInput(`request\.key_version`, "1"), withInput(`config\.min_.*`, "2")))
