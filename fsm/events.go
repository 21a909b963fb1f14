package fsm

// EventTypes returns all types of events.
func EventTypes() []EventType {
	return []EventType{
		EventTokenCreated, EventTokenRenewed, EventTokenUsedUp, EventTokenRevoked, EventTokenExpired, EventTokenLocked,
		EventTokenUnlocked,
		EventBudgetLow, EventBudgetExhausted, EventBudgetChanged,
		EventTokenRotated, EventKeyRevoked, EventBindingRefused,
		EventLeaseIssued, EventLeaseRenewed, EventLeaseRevoking, EventLeaseFailed, EventLeaseParked, EventLeaseRevoked,
		EventCertificateIssued, EventCertificateRevoked,
		EventPolicyChanged, EventLeaderChanged,
		EventQuotaChanged, EventQuotaExceeded,
		EventIncidentChanged,
		EventNamespaceChanged,
		EventAccessRequested, EventAccessApproved, EventAccessDenied, EventAccessCollected,
	}
}
