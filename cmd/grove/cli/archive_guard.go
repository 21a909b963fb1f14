package cli

import "github.com/spf13/cobra"

// ignoreArchiveFlag is a flag of the commands that succeed only when the archive has their effect.
type ignoreArchiveFlag bool

func (f *ignoreArchiveFlag) register(c *cobra.Command) {
	c.Flags().BoolVar((*bool)(f), "ignore-archive", false,
		"go on if the archive cannot record this change, which the loss of all nodes would then undo")
}

// addTo returns body. It omits the default, because other servers do not know the field.
func (f ignoreArchiveFlag) addTo(body map[string]any) map[string]any {
	if f {
		body["ignore_archive"] = true
	}
	return body
}
