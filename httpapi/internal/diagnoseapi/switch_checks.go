package diagnoseapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// switchTexts says for each switch what is possible while it is off, and what to do before turning it on. A
// preparation follows the sentence that introduces the list of `grove operator switch affected`.
var switchTexts = map[fsm.Switch]struct{ risk, preparation string }{
	fsm.SwitchDelegation: {
		"A token can create a child token that may do more than the token itself.",
		"Replace each listed token that needs its further rights with a token from a token role.",
	},
	fsm.SwitchAPIKeys: {
		"A new API key inherits the entity and the policies of the person or service that issues it.",
		"Set key_acts_for_creator on each role whose keys need those rights, and replace the listed keys that customers hold.",
	},
	fsm.SwitchParameterDefaults: {
		"A request can escape a policy's allowed_parameters or denied_parameters by omitting the parameter.",
		"Make the clients that use the listed rules send the parameter.",
	},
	fsm.SwitchCreators: {
		"A token can escape its rate limits by creating orphans, and old orphans outlive their creator's offboarding.",
		"Give each service that issues tokens for others a role with orphan=true, and replace the listed tokens that " +
			"must not depend on their creator.",
	},
	fsm.SwitchKVFolders: {
		"A request for a whole KV folder counts as one request, and needs fewer rights than requests for its secrets.",
		"Find the callers of sys/grove/kv/ and detailed-metadata/ in the audit log, and give them the rights and " +
			"limits for each single secret.",
	},
	fsm.SwitchLoginProof: {
		"Old tokens count as having passed MFA, and gain the groups of their user's later logins.",
		"Ask the users of the listed tokens to log in again, correct the listed templates, and let the JWTs from " +
			"before release 0.6.0 expire.",
	},
	fsm.SwitchMachines: {
		"Machines that log in as the same entity can list, lock and revoke each other's tokens.",
		"Grant sys/grove/own/entity to each job that has to clean up the tokens of other jobs.",
	},
	fsm.SwitchSignedLogins: {
		"A limited token can shed its limits by logging in with a certificate or JWT that Grove has signed for it.",
		"If a listed method trusts Grove's own keys, give each program that requests certificates or JWTs for " +
			"others, such as cert-manager, its own login.",
	},
	fsm.SwitchCustomerNames: {
		"A token can pass for any customer at your applications by having that name in its metadata.",
		"Give each program that sets the metadata customer a role with key_plan, and replace the listed tokens that " +
			"customers hold.",
	},
}

func checkSwitches(f *facts) (found []diagnosis.Finding) {
	for _, s := range f.switchesOff {
		name, texts := string(s), switchTexts[s]
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     "The switch " + name + " is off.",
			Consequence: "A stricter rule that new clusters have does not apply. " + texts.risk,
			Advice: "Upgrade all nodes, and run the first command to list what the rule affects. " + texts.preparation +
				" Then run the second command, which grove operator switch disable reverts.",
			Commands: []string{"grove operator switch affected " + name, "grove operator switch enable " + name},
		})
	}
	return found
}
