package keys

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// CompleteRestored makes the keys of a merged state usable before it replaces the present one, so
// that the next request can encrypt and the next node can join. m is not a replica.
func (kr *DataKeys) CompleteRestored(m, present *fsm.Machine, promotion bool) error {
	// The keys of the old primary open its data keys, so those must not encrypt the new secrets in a snapshot.
	// A full keyring takes no rotation either, so it has locked nobody out.
	ring := m.Keyring()
	inherited := promotion && len(ring.Keys) < keyring.MaxKeys
	if err := kr.addOwnDataKey(m, inherited); err != nil || m.Keyring() == present.Keyring() {
		return err
	}
	k, from, to := m.UnsealKeys(), kr.keyringOf(present), kr.keyringOf(m)
	reencrypt := func(sealed *[]byte, context string) error {
		if len(*sealed) == 0 {
			return nil
		}
		plain, err := from.Open(*sealed, []byte(context))
		if err == nil {
			*sealed, err = to.Seal(plain, []byte(context))
		}
		return err
	}
	err := cmp.Or(reencrypt(&k.MemberKey, memberKeyContext), reencrypt(&k.Authenticator, authenticatorContext),
		reencrypt(&k.Next.Authenticator, authenticatorContext))
	if err != nil {
		return fmt.Errorf("the unseal keys are unusable: replace them with `grove operator rekey`: %w", err)
	}
	m.ReencryptUnsealKeys(k)
	c := m.Maintenance().Archive()
	err = cmp.Or(reencrypt(&c.SealKeys, fsm.ArchiveSealKeysContext),
		reencrypt(&c.Tenure.ClaimKey, fsm.ArchiveClaimKeyContext))
	if c.Location.S3 != nil {
		c.Location.S3 = new(*c.Location.S3)
		err = cmp.Or(err, reencrypt(&c.Location.S3.Secret, fsm.ArchiveSecretContext))
	}
	if err != nil {
		return fmt.Errorf("the credentials of the archive are unusable: configure it again: %w", err)
	}
	m.ReencryptArchive(c)
	return nil
}

// addOwnDataKey adds a data key to a merged state whose newest one is inherited, or under another seal key.
func (kr *DataKeys) addOwnDataKey(m *fsm.Machine, inherited bool) error {
	ring := m.Keyring()
	if len(ring.Keys) == 0 ||
		!inherited && ring.Last().Seal == kr.cfg.Credentials.SealKeys().Following(ring).Current.ID() {
		return nil
	}
	k, err := kr.keyringOf(m).Mint()
	if err == nil {
		err = ring.CheckNext(k)
	}
	if err != nil {
		return fmt.Errorf("adding a data key: %w", err)
	}
	if k.Installed = token.InstantOf(kr.cfg.Now()); inherited {
		k.Installed = m.Now(0) // the time of the standby ends with its promotion
	}
	m.AdoptKeys(ring.With(k).Keys, ring)
	return nil
}

// keyringOf returns a keyring that uses the data keys of m, which nobody else changes meanwhile.
func (kr *DataKeys) keyringOf(m *fsm.Machine) *seal.Keyring {
	return seal.NewWithKeys(func(read func(*fsm.Machine)) { read(m) }, kr.cfg.Credentials.SealKeys, kr.cfg.Rand)
}
