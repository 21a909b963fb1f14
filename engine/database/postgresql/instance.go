package postgresql

import "context"

// Instance implements database.Identified. It is the start time of a server that takes writes.
func (s *server) Instance(ctx context.Context) (instance string) {
	const query = `SELECT extract(epoch FROM pg_catalog.pg_postmaster_start_time())`
	_ = s.transact(ctx, func(run runner) error { // an error leaves the instance unknown
		row, err := run(query)
		if len(row) == 1 {
			instance = string(row[0])
		}
		return err
	})
	return instance
}
