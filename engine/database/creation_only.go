package database

import (
	"cmp"
	"fmt"
	"math"

	"github.com/tokengrove/grove/engine"
)

// isCreationOnly reports whether the plugin of a connection is a CreationOnly.
func (d *backend) isCreationOnly(c *config) bool {
	_, ok := d.plugins[c.Plugin].(CreationOnly)
	return ok && !c.External
}

// checkStatements refuses statements that the plugin of a connection would not run.
func (d *backend) checkStatements(c *config, field string, statements []string) error {
	if !d.isCreationOnly(c) || len(DecodeStatements(statements, nil)) == 0 {
		return nil
	}
	return engine.Invalid("%s cannot run %s: set the field to an empty string", c.Plugin, field)
}

func (d *backend) checkRoleStatements(c *config, name string, r *role) error {
	ofRole := fmt.Sprintf(" of role %q", name)
	return cmp.Or(
		d.checkStatements(c, "revocation_statements"+ofRole, r.Revocation),
		d.checkStatements(c, "renew_statements"+ofRole, r.Renewal),
		d.checkStatements(c, "rollback_statements"+ofRole, r.Rollback),
	)
}

// checkConnectionStatements checks a written connection. If its plugin is new, that includes the roles that were
// written before. Otherwise stored statements pass, so that the connection can follow its database.
func (d *backend) checkConnectionStatements(rq *engine.Request, c, stored *config) error {
	becomesCreationOnly := d.isCreationOnly(c) && !d.isCreationOnly(stored)
	if becomesCreationOnly {
		for _, name := range rq.Storage.Names(rolePrefix, "", math.MaxInt) {
			r := &role{}
			if err := peek(rq, rolePrefix+name, r); err != nil {
				return err
			}
			if err := d.checkRoleStatements(c, name, r); err != nil && r.DB == nameOf(rq) {
				return err
			}
		}
	}
	if becomesCreationOnly || rq.Has("root_rotation_statements") {
		return d.checkStatements(c, "root_rotation_statements", c.Rotation)
	}
	return nil
}
