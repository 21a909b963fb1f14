package main

import (
	"cmp"
	"encoding/pem"
	"strings"

	"golang.org/x/crypto/ssh"
)

var (
	sshRoles = choices{
		"allowed_users": {"*", "alice, bob", "", "a*", "alice,*"}, "default_user": {"", "bob", "carol", "alice,bob"},
		"allow_empty_principals": {true}, "allow_user_certificates": {false, "true"}, "allow_user_key_ids": {false},
		"allowed_users_template": {true}, "default_user_template": {true}, "default_extensions_template": {true},
		"allowed_extensions":       {"", "permit-pty", "permit-pty, permit-user-rc"},
		"allowed_critical_options": {"force-command", "force-command, source-address", "*"},
		"default_extensions": {object{"permit-pty": ""}, object{"login@example.com": "alice"},
			object{"permit-pty": "true"}, object{}},
		"default_critical_options": {object{"force-command": "/bin/date"}, object{"source-address": "192.0.2.0/24"}},
		"key_id_format":            {"{{role_name}}-{{public_key_hash}}", "{{token_display_name}}", "fixed", "{{unknown}}"},
		"allowed_user_key_lengths": {object{"ec": 256}, object{"rsa": []int{2048, 4096}, "ed25519": 0},
			object{"ecdsa-sha2-nistp256": 0}, object{"x": 1}},
		"algorithm_signer": {"default", "", "rsa-sha2-256", "rsa-sha2-512", "ssh-rsa", "x"},
		"ttl":              {"1h", 600, "2d", 0, "20000h"}, "max_ttl": {"30m", "100h", "20000h"},
		"not_before_duration": {"10m", 0},
		"cidr_list":           {"192.0.2.0/24"}, "port": {22, 2222}, "unknown": {1},
	}
	sshRequests = choices{
		"ttl": {"10m", 60, "1d", "200h", "20000h", 0, "", "-1h"}, "key_id": {"laptop", "", "a b"}, "unknown": {1},
		"extensions": {
			object{"permit-pty": ""}, object{"permit-user-rc": ""}, object{"permit-pty": "yes"}, object{"permit-pty": true},
			object{"login@example.com": "bob"}, object{"permit-pty": nil}, object{}, "",
		},
		"critical_options": {
			object{"force-command": "/bin/true"}, object{"source-address": "192.0.2.1"}, object{"source-address": "x"},
			object{"verify-required": ""}, object{"unknown": "1"}, object{},
		},
	}
	sshUsers = choices{
		"valid_principals": {"alice", "bob,alice", "alice, bob", "alice,alice,", "Alice", "root", "*", "", "a b",
			[]string{"alice"}},
		"cert_type": {"user", "user", "user", "USER", ""},
	}
	sshHostRoles = choices{
		"allowed_domains": {"*", "example.org, example.com", "*.example.com", ""}, "allow_bare_domains": {true},
		"allow_subdomains": {false, true}, "allowed_domains_template": {true}, "allow_host_certificates": {false, true},
	}
	sshHosts = choices{"cert_type": {"host"}, "valid_principals": {
		usualName, "a.b.example.com", "b.example.com,a.example.com", "A.example.com", "a_b.example.com", "example.com",
		"*.example.com", "notexample.com", "192.0.2.1", "a.example.com.", nil,
	}}
	sshKeys = choices{
		"issuer": {"p256", "rsa"}, "type": {"ed25519", "p384", "rsa", "rsa1024"},
		"file": {"comment", "crlf", "bare", "options", "two keys"},
	}
	otpRoles = choices{
		"cidr_list":         {"192.0.2.0/25,2001:db8::/32", "198.51.100.0/24, 192.0.2.0/24", "192.0.2.1", ""},
		"exclude_cidr_list": {"192.0.2.128/25"}, "allowed_users": {"*", "bob", "carol, bob"}, "default_user": {"bob", ""},
		"port": {2222, 0}, "ttl": {"1h"}, "allow_user_certificates": {true},
	}
	otpRequests = choices{"ip": {"192.0.2.200", "2001:db8::1", "::ffff:192.0.2.1", "x"}, "username": {"alice", "bob", ""}}
)

var sshScenarios = []scenario{
	{"ssh/user", []draw{{"role", 0, 4, sshRoles}, {"request", 0, 2, sshRequests}, {"request", 0, 1, sshUsers},
		{"key", 0, 2, sshKeys}}, playSSHSign},
	{"ssh/host", []draw{
		{"role", 0, 2, sshRoles}, {"role", 0, 2, sshHostRoles}, {"request", 0, 1, sshRequests}, {"request", 2, 2, sshHosts},
	}, playSSHSign},
	{"ssh/issue", []draw{
		{"role", 0, 3, sshRoles}, {"request", 0, 2, sshRequests}, {"request", 0, 1, sshUsers},
		{"request", 0, 2, choices{"key_type": {"ed25519", "ed25519", "ec", "dsa"}, "key_bits": {0, 256, 384, 521, 224}}},
	}, playSSHIssue},
	{"ssh/otp", []draw{{"role", 0, 2, otpRoles}, {"request", 0, 1, otpRequests}}, playOTP},
}

func (s *session) setUpSSH() {
	for _, keyType := range []string{"ed25519", "p256", "rsa"} {
		name := keyType + " issuer"
		s.mount("ssh-"+keyType, "ssh")
		s.prepare(post("ssh-"+keyType+"/config/ca", object{
			"private_key": string(pem.EncodeToMemory(must(ssh.MarshalPrivateKey(s.keys.get(name), "")))),
			"public_key":  s.keys.authorizedKey(name),
		}))
	}
}

func (k keyRing) authorizedKey(name string) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(must(ssh.NewPublicKey(k.get(name).Public())))))
}

// useSSHRole writes the case's role and reads it back. It then sends the request to the route.
func (t *trial) useSSHRole(role object, route string, body object) pair {
	mount, name := "ssh-"+cmp.Or(t.inputs.text("key.issuer"), "ed25519"), t.newName()
	if !t.step("ssh role", post(mount+"/roles/"+name, t.inputs.part("role", role))).accepted() {
		return pair{}
	}
	t.step("ssh role", get(mount+"/roles/"+name))
	return t.step("ssh "+route, post(mount+"/"+route+"/"+name, t.inputs.part("request", body)), "serial_number",
		"issuer_id", "key")
}

var usualSSHRole = object{
	"key_type": "ca", "allow_user_certificates": true, "allowed_users": "alice,bob", "default_user": "alice",
	"allow_host_certificates": true, "allowed_domains": "example.com", "allow_subdomains": true,
	"allow_user_key_ids": true, "allowed_extensions": "*",
}

func playSSHSign(t *trial) {
	key := t.keys.authorizedKey(t.inputs.text("key.type"))
	switch t.inputs.text("key.file") {
	case "comment":
		key += " alice at home\n"
	case "crlf":
		key += "\r\n"
	case "bare":
		_, key, _ = strings.Cut(key, " ")
	case "options":
		key = "no-pty " + key
	case "two keys":
		key += " first\n" + t.keys.authorizedKey("p256 other")
	}
	t.useSSHRole(usualSSHRole, "sign", object{"public_key": key})
}

func playSSHIssue(t *trial) { t.useSSHRole(usualSSHRole, "issue", object{"key_type": "ec"}) }

func playOTP(t *trial) {
	role := object{"key_type": "otp", "default_user": "alice", "cidr_list": "192.0.2.0/24"}
	t.useSSHRole(role, "creds", object{"ip": "192.0.2.1"})
}
