package leases

const (
	CertificateStep    = certificateStep
	ChangeOfAuthority  = changeOfAuthority
	ChangeOfLease      = changeOfLease
	ChangeOfRevocation = changeOfRevocation
	LeaseStep          = leaseStep
)
