// Package accesscmd has the commands for people: sign-in, their credentials, and the audit trail.
package accesscmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/starter/cli"
)

// longestCode limits what is read from standard input.
const longestCode = 1024

// NewLogin returns the command login.
func NewLogin(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "login [URL]",
		Short: "Sign in to an Ichor server",
		Long: `login prints the address of a page. Open it in a browser on any machine, sign in, and paste
the code that it shows. Commands then use the server, and need neither Temporal nor the
store's key. Without URL, login renews the last sign-in.

Each login goes through the issuer, so it has your present groups. It lasts eight hours, or
until you sign out in that browser. Commands then fail until you sign in again or run
ichor logout. Pipelines set ICHOR_SERVER and a token instead.

JSON: url, user, person, expires, granted (false without any role), grants, warnings and
version (of the server).`,
		Example: `  ichor login https://ichor.example.com
  ichor login --status`,
		Args: cobra.MaximumNArgs(1),
	}
	ca := c.Flags().String("ca", "", "PEM file with the CA of the server, which is kept with the sign-in (default: the system's CAs)")
	status := c.Flags().Bool("status", false, "only show the server, the user and the roles of the present sign-in")
	c.MarkFlagsMutuallyExclusive("ca", "status")
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		earlier, _ := a.Config.LoginFiles().Read() // one that cannot be used is replaced
		switch {
		case *status && len(args) > 0:
			return cli.UsageError{Err: errors.New("--status takes no URL")}
		case *status:
			return showLogin(cmd.Context(), a)
		case earlier == nil && len(args) == 0:
			return cli.UsageError{Err: fmt.Errorf("which server? %s URL", cmd.CommandPath())}
		case earlier == nil:
			earlier = &cli.SavedLogin{}
		}
		next := cli.SavedLogin{URL: earlier.URL}
		if len(args) > 0 {
			if next.URL, err = remote.ParseURL(args[0]); err != nil {
				return err
			}
		}
		if next.CA = cli.OnlyIf(next.URL == earlier.URL && !cmd.Flags().Changed("ca"), earlier.CA); *ca != "" {
			text, err := os.ReadFile(*ca)
			if err != nil {
				return cli.UsageError{Err: fmt.Errorf("--ca: %w", err)}
			}
			next.CA = string(text) + "\n" // an empty file must not select the system's CAs
		}
		return logIn(cmd.Context(), a, next, *earlier)
	}
	return c
}

func logIn(ctx context.Context, a *cli.App, next, earlier cli.SavedLogin) error {
	files := a.Config.LoginFiles()
	if err := errors.Join(files.Prepare(), cli.RouteTo(a, next)); err != nil {
		return err
	}
	server := a.Config.Route.Server
	if err := server.Check(ctx); err != nil {
		return err
	}
	secret, challenge := signin.NewChallenge()
	fmt.Fprintf(a.Err, "Open this page in a browser:\n\n  %s\n\nPaste the code that it shows: ", server.CodePage(challenge))
	code, err := readCode(ctx, a.In)
	if !a.IsInteractive() || err != nil {
		fmt.Fprintln(a.Err)
	}
	if err != nil {
		return err
	}
	got, err := server.Login(ctx, remote.LoginRequest{Code: code, Secret: secret})
	if err != nil {
		return err
	}
	next.Token, next.User, next.Expires = got.Token, got.User, got.Expires
	if err := files.Write(next); err != nil {
		return err
	}
	if earlier.Token != "" && time.Now().Before(earlier.Expires) {
		endLogin(ctx, a, earlier)
	}
	if a.Getenv(cli.ServerVariable) != "" {
		fmt.Fprintf(a.Err, "Warning: commands use a token while %s is set. Unset it to use this sign-in.\n", cli.ServerVariable)
	}
	return printLogin(a, next.URL, got.Identity)
}

// readCode reads a line, or ends with ctx.
func readCode(ctx context.Context, in io.Reader) (string, error) {
	lines := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(io.LimitReader(in, longestCode)).ReadString('\n') // the last line needs no end
		lines <- input.Trim(line)
	}()
	select {
	case <-ctx.Done():
		return "", report.InterruptedError{}
	case code := <-lines:
		if code == "" {
			return "", cli.UsageError{Err: errors.New("no code was entered, so you are not signed in; standard input must stay open until you paste it")}
		}
		return code, nil
	}
}

func notSignedIn(url string) error {
	return fault.New(fault.Unauthorized, "", "you are not signed in; run: %s", remedy.Login(url))
}

func showLogin(ctx context.Context, a *cli.App) error {
	saved, err := cli.PresentLogin(a)
	if err != nil {
		return err
	}
	if saved == nil {
		return fault.New(fault.Unauthorized, "", "you are not signed in to a server, so commands use Temporal and the store directly")
	}
	if err := cli.RouteTo(a, *saved); err != nil {
		return err
	}
	who, err := a.Config.Route.Server.WhoAmI(ctx)
	if err != nil {
		return err
	}
	return printLogin(a, saved.URL, who)
}

func printLogin(a *cli.App, url string, who remote.Identity) error {
	if !who.Granted {
		groups := cli.Labelled("your groups are", strings.Join(who.Person.Groups, ", "))
		parts := phrase.NonEmpty("Warning: you have no role on any cluster", groups, "ask an administrator for a grant.")
		fmt.Fprintln(a.Err, phrase.Printable(strings.Join(parts, "; ")))
	}
	for _, warning := range who.Warnings {
		fmt.Fprintln(a.Err, "Warning: "+phrase.Printable(warning))
	}
	if variable := a.DirectVariable(); variable != "" {
		fmt.Fprintf(a.Err, "Warning: commands work directly while %s is set. Unset it to use the server.\n", variable)
	}
	if a.IsJSON() {
		return a.PrintJSON(struct {
			URL string `json:"url"`
			remote.Identity
		}{url, who})
	}
	user := phrase.Printable(withClaim(who.User, who.Person.Claimed()))
	fmt.Fprintf(a.Out, "Signed in to %s as %s, until %s.\n", url, user, who.Expires.Local().Format(time.DateTime))
	for _, g := range who.Grants {
		fmt.Fprintln(a.Out, "Role: "+phrase.Printable(g.String()))
	}
	return nil
}

func withClaim(user, claimed string) string {
	return user + cli.OnlyIf(claimed != "", " (claims "+claimed+")")
}
