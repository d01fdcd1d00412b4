package localcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewConsole returns the command console.
func NewConsole(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "console",
		Short: "Print a link to the console on this machine",
		Long: `console prints a link that signs you in to the console of ichor up, or of ichor server --local.
The link works once, within a day. A server for a team needs no link: open its URL.`,
		Args: cobra.NoArgs,
	}
	given := c.Flags().String("url", "",
		"URL of a local server that you have started yourself (default: that of the local installation, or else "+defaultConsole+")")
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		url := strings.TrimSuffix(*given, "/")
		if url == "" {
			if url, err = findConsole(cmd.Context(), &a.Config); err != nil {
				return err
			}
		}
		link, err := consoleLink(cmd.Context(), store.Options{URL: a.Config.Store, Key: a.Config.StoreKey}, url)
		if err != nil {
			return err
		}
		if a.IsJSON() {
			return a.PrintJSON(map[string]any{"console": url, "link": link})
		}
		fmt.Fprintln(a.Out, link)
		return nil
	}
	return c
}

// defaultConsole is where ichor server --local listens without --listen.
const defaultConsole = "http://" + defaultListen

// findConsole returns the URL of the console of ichor up or, if the settings select another installation, the default one.
func findConsole(ctx context.Context, c *cli.Config) (string, error) {
	if c.Local == nil {
		return defaultConsole, nil
	}
	s := c.Local.Folder.State(local.Console)
	if !s.Running || !local.ConsoleAnswers(ctx, s.UI) {
		return "", fault.New(fault.Unavailable, "", "the console is not running; start it with: %s", remedy.Up())
	}
	return s.UI, nil
}

// consoleLink returns a link that signs this user in to the local server at a URL.
func consoleLink(ctx context.Context, o store.Options, url string) (string, error) {
	st, err := store.Open(ctx, o)
	if err != nil {
		return "", err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	return signin.NewLink(ctx, st, url, cmp.Or(cli.CurrentUser(), "local"), time.Now())
}
