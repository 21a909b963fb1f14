package members

const (
	MaxFormerIncarnations = maxFormerIncarnations
	MaxJoinTokens         = maxJoinTokens
)

func (ms *Membership) CountJoinTokens() int { return len(ms.joinTokens) }

func (ms *Membership) CountFormerIncarnations(node string) int {
	return len(ms.incarnations[node].former)
}

// RestoreFirstIncarnation returns a Membership that has only the first row of the incarnations.
func (ms *Membership) RestoreFirstIncarnation() (*Membership, error) {
	restored := &Membership{incarnations: map[string]nodeHistory{}}
	return restored, restored.restoreIncarnation(ms.incarnationRows()[0])
}
