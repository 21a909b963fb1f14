package loginmfa

const (
	ChangeOfEnforcement = changeOfEnforcement
	ChangeOfMFASecret   = changeOfMFASecret
)

var LoginOf = loginOf
