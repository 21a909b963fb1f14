package load

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// The login methods, which have the same paths on the old server and in the cluster.
const (
	oldUsers = "auth/old-users"
	oldApps  = "auth/old-apps"
	oldRole  = oldApps + "/role/app"
)

const (
	oldTokenTTL     = 2 * adoptionTime
	oldSecretIDUses = 7 // more than one login on each node takes
)

// oldServer answers the requests of an adoption as Vault does. It has no state: a credential's text
// describes it. No credential ever ends there, so only the cluster's memory prevents a second adoption.
// Every second token has a parent, and a sweep finds no tokens.
type oldServer struct {
	away atomic.Bool // every request fails
}

// oldToken returns a token that the old server has issued now, and its accessor.
func oldToken(id uint64) (token, accessor string) {
	accessor = fmt.Sprintf("%d-%d", time.Now().UnixMicro(), id)
	return "s." + accessor, accessor
}

// oldSecretID returns a secret ID in the form of a generated one, which causes no lockout.
func oldSecretID(id uint64) string { return fmt.Sprintf("00000000-0000-4000-8000-%012x", id) }

func oldPassword(user string) string { return "password of " + user }

// oldRequest has the fields of the requests to the old server.
type oldRequest struct {
	Token, Accessor, Password string
	SecretID                  string `json:"secret_id"`
	user                      string
}

// oldAnswer is the body of a success. nil stands for a refusal.
type oldAnswer map[string]map[string]any

func (s *oldServer) handler() http.Handler {
	mux := http.NewServeMux()
	for path, answer := range map[string]func(oldRequest) oldAnswer{
		"auth/token/lookup":          describeOldToken,
		"auth/token/lookup-accessor": describeOldToken,
		"auth/token/accessors":       func(oldRequest) oldAnswer { return oldAnswer{"data": {"keys": []string{}}} },
		"auth/token/revoke-self":     func(oldRequest) oldAnswer { return oldAnswer{} },
		"auth/token/revoke-accessor": func(oldRequest) oldAnswer { return oldAnswer{} },
		oldApps + "/login": func(oldRequest) oldAnswer {
			return oldAnswer{"auth": {"client_token": "s.login"}}
		},
		oldUsers + "/login/{user}":    checkOldPassword,
		oldRole + "/role-id":          func(oldRequest) oldAnswer { return oldAnswer{"data": {"role_id": "app"}} },
		oldRole + "/secret-id/lookup": describeOldSecretID,
	} {
		mux.HandleFunc("/v1/"+path, func(w http.ResponseWriter, r *http.Request) {
			q := oldRequest{user: r.PathValue("user")}
			json.NewDecoder(r.Body).Decode(&q) // a read has no body
			switch body := answer(q); {
			case s.away.Load():
				w.WriteHeader(http.StatusServiceUnavailable)
			case body == nil:
				http.Error(w, `{"errors": ["bad token or password"]}`, http.StatusBadRequest)
			default:
				json.NewEncoder(w).Encode(body)
			}
		})
	}
	return mux
}

func describeOldToken(q oldRequest) oldAnswer {
	accessor := cmp.Or(q.Accessor, strings.TrimPrefix(q.Token, "s."))
	var micros, id int64
	if _, err := fmt.Sscanf(accessor, "%d-%d", &micros, &id); err != nil {
		return nil
	}
	issued := time.UnixMicro(micros)
	expires := issued.Add(oldTokenTTL)
	return oldAnswer{"data": {
		"accessor": accessor, "type": "service", "policies": []string{"default"}, "path": "auth/token/create",
		"orphan": !history.HasOldParent(uint64(id)),
		"meta":   map[string]string{itemMetaKey: fmt.Sprint(id)}, "creation_time": issued.Unix(), "issue_time": issued,
		"creation_ttl": int64(oldTokenTTL.Seconds()), "expire_time": expires,
		"ttl": int64(time.Until(expires).Seconds()),
	}}
}

func checkOldPassword(q oldRequest) oldAnswer {
	if q.Password != oldPassword(q.user) {
		return nil
	}
	return oldAnswer{"auth": {"client_token": "s.login"}}
}

func describeOldSecretID(q oldRequest) oldAnswer {
	accessor := strings.Replace(q.SecretID, "0", "a", 1)
	return oldAnswer{"data": {"secret_id_accessor": accessor, "secret_id_num_uses": oldSecretIDUses}}
}
