package token

import (
	"encoding/binary"
	"encoding/hex"
)

// BudgetID names the budget of a tree of tokens; 0 means none. It is no secret.
type BudgetID uint64

// String returns the 16 hexadecimal digits that the API shows, and "" for 0.
func (id BudgetID) String() string {
	if id == 0 {
		return ""
	}
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(id))
	return hex.EncodeToString(b[:])
}

// ParseBudgetID is the inverse of BudgetID.String. It returns 0 for any other text.
func ParseBudgetID(text string) BudgetID {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != 8 {
		return 0
	}
	return BudgetID(binary.BigEndian.Uint64(b))
}
