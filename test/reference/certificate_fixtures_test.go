package reference

func prepareCertificates(l *lab) {
	l.mount("pki", "pki")
	l.asRoot("POST pki/root/generate/internal", object{"common_name": "Example Root", "key_type": "ec", "ttl": "720h"})
	l.asRoot("POST pki/roles/web", object{
		"allowed_domains": "example.com", "allow_subdomains": true, "key_type": "ec", "ttl": "24h", "revoke_with_token": true,
	})
	serial := l.asRoot("POST pki/issue/web", object{"common_name": "shop.example.com"}).at("data", "serial_number")
	l.values["<serial number>"] = func() string { return serial }
}
