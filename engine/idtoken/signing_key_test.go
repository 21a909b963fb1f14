package idtoken

import "testing"

// The sums of "abc" are the examples of FIPS 180.
func TestHashClaimFollowsTheAlgorithm(t *testing.T) {
	for algorithm, want := range map[string]string{
		"RS256": "ungWv48Bz-pBQUDeXa4iIw", "ES256": "ungWv48Bz-pBQUDeXa4iIw",
		"RS384": "ywB1P0WjXou1oD1pmsZQBycsMqsO3tFj", "ES384": "ywB1P0WjXou1oD1pmsZQBycsMqsO3tFj",
		"RS512": "3a81oZNherrMQXNJriBBMRLm-k6JqX6iCp7u5ktV05o", "ES512": "3a81oZNherrMQXNJriBBMRLm-k6JqX6iCp7u5ktV05o",
		"EdDSA": "3a81oZNherrMQXNJriBBMRLm-k6JqX6iCp7u5ktV05o",
	} {
		if got := (&Key{Algorithm: algorithm}).HashClaim("abc"); got != want {
			t.Errorf("%s: got %s, want %s", algorithm, got, want)
		}
	}
}
