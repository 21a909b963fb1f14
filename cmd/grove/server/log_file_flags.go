package server

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/logfile"
)

func (f *serverFlags) registerLogFile(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.logFile.Path, "log-file", "", "also write the log to this file")
	fl.Int64Var(&f.logFile.MaxBytes, "log-rotate-bytes", 0, "start a new log file at this size")
	fl.DurationVar(&f.logFile.MaxAge, "log-rotate-duration", 0, "start a new log file after this time (default 24h)")
	fl.IntVar(&f.logFile.MaxFiles, "log-rotate-max-files", 0,
		"number of old log files to keep; -1 keeps none (default all)")
}

// overrideLogFile returns c with the values of the flags that are set.
func (f *serverFlags) overrideLogFile(c logfile.Config) logfile.Config {
	return logfile.Config{
		Path: cmp.Or(f.logFile.Path, c.Path), MaxBytes: cmp.Or(f.logFile.MaxBytes, c.MaxBytes),
		MaxAge: cmp.Or(f.logFile.MaxAge, c.MaxAge), MaxFiles: cmp.Or(f.logFile.MaxFiles, c.MaxFiles),
	}
}
