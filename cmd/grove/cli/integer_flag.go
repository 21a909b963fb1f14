package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/httpapi/field"
)

// integerFlag lets an integer flag accept the same notations as the API, such as 1e3.
type integerFlag struct{ pflag.Value }

// Set implements pflag.Value.
func (f integerFlag) Set(text string) error {
	if f.Value.Set(field.PlainInteger(text)) != nil {
		return errors.New("want a whole number in the range of " + f.Type())
	}
	return nil
}

// wrapIntegerFlags turns the integer flags of c and its subcommands into integerFlags.
func wrapIntegerFlags(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains([]string{"int", "int64", "uint", "uint32", "uint64"}, f.Value.Type()) {
			f.Value = integerFlag{f.Value}
		}
	})
	for _, sub := range c.Commands() {
		wrapIntegerFlags(sub)
	}
}
