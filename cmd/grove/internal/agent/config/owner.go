package config

import (
	"cmp"
	"fmt"
	"os/user"
	"strconv"
)

// LookupOwner returns the IDs for names or numbers, and -1 for an empty text.
func LookupOwner(userName, groupName string) (uid, gid int, err error) {
	if uid, err = strconv.Atoi(cmp.Or(userName, "-1")); err != nil {
		u, err := user.Lookup(userName)
		if err != nil {
			return 0, 0, fmt.Errorf("%q is neither a known user nor a number", userName)
		}
		uid, _ = strconv.Atoi(u.Uid)
	}
	if gid, err = strconv.Atoi(cmp.Or(groupName, "-1")); err != nil {
		g, err := user.LookupGroup(groupName)
		if err != nil {
			return 0, 0, fmt.Errorf("%q is neither a known group nor a number", groupName)
		}
		gid, _ = strconv.Atoi(g.Gid)
	}
	return uid, gid, nil
}

// isSameOwner reports whether two pairs of names or numbers have the same IDs.
func isSameOwner(user1, group1, user2, group2 string) bool {
	uid1, gid1, err1 := LookupOwner(user1, group1)
	uid2, gid2, err2 := LookupOwner(user2, group2)
	return err1 == nil && err2 == nil && uid1 == uid2 && gid1 == gid2
}
