package reference

func prepareSSH(l *lab) {
	l.constant("<public key>", "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHj8rXkO0uJ0m3bq1yKp4Zx7cW2nT5vA9sD6fG8hL1eM")
	l.asRoot("POST ssh/roles/jump", object{"key_type": "otp", "default_user": "ops", "cidr_list": "10.0.0.0/8"})
}
