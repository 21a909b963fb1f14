package load

import (
	"context"
	"fmt"

	"github.com/tokengrove/grove/test/chaos/history"
)

// retainKey encrypts at a new transit mount, disables that mount by mistake, and undoes the mistake without
// the archive. The ciphertext must then decrypt on all nodes.
func (c *client) retainKey(ctx context.Context) func() {
	defer c.rest(ctx, 20*itemPause) // each round leaves a mount
	it := c.newItem(history.RetainedKey)
	mount, plain := fmt.Sprint("retained-", it.ID), fmt.Appendf(nil, "item %d", it.ID)
	enabled := it.administer(history.ManageItem, "POST", "sys/mounts/"+mount, map[string]any{"type": "transit"})
	if enabled.outcome != history.Applied {
		return nil
	}
	encrypted := it.administer(history.ManageItem, "POST", mount+"/encrypt/key", map[string]any{"plaintext": plain})
	if encrypted.outcome != history.Applied {
		return nil
	}
	mistake := it.administer(history.ManageItem, "DELETE", "sys/mounts/"+mount, nil)
	if mistake.outcome != history.Applied {
		return nil
	}
	// A repeat is refused if an unanswered attempt has succeeded, so only the decryption tells the result.
	it.insist(ctx, history.IssueItem, "sys/grove/undo/"+mistake.requestID, map[string]any{"to": mount})
	decrypt := func() { it.decrypt(mount+"/decrypt/key", encrypted.body.Data.Ciphertext, plain) }
	decrypt()
	return decrypt
}
