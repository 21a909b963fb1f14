package revocation

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/test/testservices"
)

func redis() *dialect {
	return &dialect{
		name:    "redis",
		install: func(t testing.TB) *testservices.Database { return testservices.NewRedis(t, false) },
		logIn:   logInToRedis,
		refusesLogin: func(err error) bool {
			refusal, ok := errors.AsType[redigo.Error](err)
			return ok && strings.HasPrefix(string(refusal), "WRONGPASS")
		},
		connection: func(at *net.TCPAddr) object {
			return object{"plugin_name": "redis-database-plugin", "host": at.IP.String(), "port": at.Port}
		},
		accounts: []account{
			{name: "a superuser", create: `ACL SETUSER keeper on >tulip ~* &* +@all`},
			{name: "that of the guide", create: `ACL SETUSER keeper on >tulip +acl +ping +info`},
		},
		roles: []role{
			{name: "reader", creation: []string{`["~app:*", "+@read", "+ping"]`}},
			{name: "writer", creation: []string{`["~*", "+@read", "+@write", "+ping"]`}},
			{name: "listener", creation: []string{`["&*", "+@pubsub", "+@read", "~app:*", "+ping"]`}},
		},
		schema:     `PING`,
		flush:      `ACL SAVE`,
		listLogins: `ACL USERS`,
		readOnly: func(t testing.TB) []string {
			host, port := testservices.Silent(t)
			return []string{fmt.Sprintf(`REPLICAOF %s %d`, host, port)}
		},
		writable:      []string{`REPLICAOF NO ONE`},
		ping:          `PING`,
		sessionStarts: []string{`PING`, `GET app:orders`},
		creating:      `SETUSER`,
		revoking:      `DELUSER`,
	}
}

type redisSession struct{ conn redigo.Conn }

func logInToRedis(address string, user login) (session, error) {
	conn, err := redigo.Dial("tcp", address,
		redigo.DialUsername(user.name), redigo.DialPassword(user.password), redigo.DialReadTimeout(databaseTimeout))
	return redisSession{conn}, err
}

func (s redisSession) run(statement string) ([]string, error) {
	words := strings.Fields(statement)
	reply, err := s.conn.Do(words[0], redigo.Args{}.AddFlat(words[1:])...)
	if _, isList := reply.([]any); isList {
		return redigo.Strings(reply, err)
	}
	return nil, err
}

func (s redisSession) close() { s.conn.Close() }
