package plugin

import (
	"context"
	"crypto/rand"
	"time"

	dbpb "github.com/openbao/openbao/sdk/v2/database/dbplugin/v5/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// NewUser describes a user to create.
type NewUser struct {
	DisplayName, Role    string // for the plugin's username_template
	Password             string
	Expires              time.Time
	Statements, Rollback []string
}

// Start waits until the plugin runs. It is cheap while the plugin runs.
func (c *DatabaseClient) Start(ctx context.Context) error {
	return c.do(ctx, &databaseCall{Action: "start"})
}

// Verify lets the plugin check the configuration and, if login is set, log in to the database anew.
func (c *DatabaseClient) Verify(ctx context.Context, login bool) error {
	return c.do(ctx, &databaseCall{Action: "verify", Login: login})
}

// CreateUser creates a user, and returns the name that the plugin has given it.
func (c *DatabaseClient) CreateUser(ctx context.Context, u NewUser) (name string, err error) {
	call := &databaseCall{Action: "create", NewUser: u}
	err = c.do(ctx, call)
	return call.Name, err
}

// SetExpiry changes the time until which a user can log in.
func (c *DatabaseClient) SetExpiry(ctx context.Context, name string, until time.Time, statements []string) error {
	return c.do(ctx, &databaseCall{Action: "expiry", Name: name, NewUser: NewUser{Expires: until, Statements: statements}})
}

// SetPassword changes the password of a user.
func (c *DatabaseClient) SetPassword(ctx context.Context, name, password string, statements []string) error {
	return c.do(ctx, &databaseCall{Action: "password", Name: name, NewUser: NewUser{Password: password, Statements: statements}})
}

// DeleteUser removes a user. Some plugins refuse if the user does not exist.
func (c *DatabaseClient) DeleteUser(ctx context.Context, name string, statements []string) error {
	return c.do(ctx, &databaseCall{Action: "delete", Name: name, NewUser: NewUser{Statements: statements}})
}

// databaseCall is a call of a DatabaseClient as data. Nodes exchange it, so its names must not change.
type databaseCall struct {
	Action string
	Login  bool
	Name   string // of the user; the result of "create"
	NewUser
}

func (c *DatabaseClient) do(ctx context.Context, call *databaseCall) error {
	err := c.doLocally(ctx, call)
	if cannotRun(err) {
		return c.doOnPeer(ctx, call, err)
	}
	return err
}

func (c *DatabaseClient) doLocally(ctx context.Context, call *databaseCall) error {
	switch call.Action {
	case "start":
		return c.withHost(ctx, func(host *databaseHost) error {
			if _, err := host.awaitProcess(ctx); err != nil {
				return err
			}
			return nil
		})
	case "verify":
		return c.call(ctx, func(ctx context.Context, p *process) error {
			instance := rand.Text() // plugins do not expect a second Initialize, so it gets an instance of its own
			if p.multiplexed {
				defer closeInstance(p, instance)
			}
			return c.initialize(withInstance(ctx, instance), p, call.Login)
		})
	}
	return c.callInstance(ctx, func(ctx context.Context, client dbpb.DatabaseClient) (err error) {
		statements, expires := &dbpb.Statements{Commands: call.Statements}, timestamppb.New(call.Expires)
		switch call.Action {
		case "create":
			var reply *dbpb.NewUserResponse
			reply, err = client.NewUser(ctx, &dbpb.NewUserRequest{
				UsernameConfig: &dbpb.UsernameConfig{DisplayName: call.DisplayName, RoleName: call.Role},
				Password:       call.Password, Expiration: expires,
				Statements: statements, RollbackStatements: &dbpb.Statements{Commands: call.Rollback},
			})
			call.Name = reply.GetUsername()
		case "expiry":
			_, err = client.UpdateUser(ctx, &dbpb.UpdateUserRequest{
				Username: call.Name, Expiration: &dbpb.ChangeExpiration{NewExpiration: expires, Statements: statements},
			})
		case "password":
			_, err = client.UpdateUser(ctx, &dbpb.UpdateUserRequest{
				Username: call.Name, Password: &dbpb.ChangePassword{NewPassword: call.Password, Statements: statements},
			})
		case "delete":
			_, err = client.DeleteUser(ctx, &dbpb.DeleteUserRequest{Username: call.Name, Statements: statements})
		default:
			return c.binary.errorf(Protocol, "a peer asked for the unknown action %.32q", call.Action)
		}
		return err
	})
}
