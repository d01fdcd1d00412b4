package cli

import "github.com/spf13/cobra"

// FileOrFolderFlag is FileFlag for a command that also takes a folder.
func FileOrFolderFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the cluster spec, or a folder of specs; - for standard input")
}

// FileFlag adds the flag for the spec file of a command.
func FileFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the cluster spec; - for standard input")
}

// LoseUsage is the help of the flag --lose.
const LoseUsage = "a local volume whose data may be lost, such as db/data-0, u-data or longhorn; repeatable"
