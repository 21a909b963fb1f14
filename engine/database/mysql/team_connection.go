package mysql

import (
	"context"
	sqldriver "database/sql/driver"

	driver "github.com/go-sql-driver/mysql"

	"github.com/tokengrove/grove/engine/remote"
)

// teamConnector gives each connection to a team's server a remote.AnswerPlace. The driver allocates up to 16 MiB for
// a packet as soon as it has read the header.
type teamConnector struct {
	sqldriver.Connector
	conf    *driver.Config
	outside *remote.Outside
}

// Connect implements driver.Connector.
func (c teamConnector) Connect(ctx context.Context) (sqldriver.Conn, error) {
	place, conf := new(remote.AnswerPlace), c.conf.Clone()
	defer place.Leave()
	conf.DialFunc = c.outside.Dialer(remote.DialOptions{CountAnswers: true, Place: place})
	connector, err := driver.NewConnector(conf)
	if err != nil {
		return nil, err
	}
	conn, err := connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return teamConn{conn.(driverConn), place}, nil
}

// driverConn has the methods of the driver's connections that package sql looks for.
type driverConn interface {
	sqldriver.Conn
	sqldriver.ConnBeginTx
	sqldriver.ConnPrepareContext
	sqldriver.ExecerContext
	sqldriver.NamedValueChecker
	sqldriver.Pinger
	sqldriver.SessionResetter
	sqldriver.Validator
}

// teamConn leaves its place after each statement, and when it returns to the pool.
type teamConn struct {
	driverConn
	place *remote.AnswerPlace
}

func (c teamConn) ExecContext(ctx context.Context, query string, args []sqldriver.NamedValue) (sqldriver.Result, error) {
	defer c.place.Leave()
	return c.driverConn.ExecContext(ctx, query, args)
}

func (c teamConn) IsValid() bool {
	c.place.Leave()
	return c.driverConn.IsValid()
}
