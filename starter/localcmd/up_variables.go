package localcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/starter/cli"
)

// merge returns the saved variables after --env and --unset, with the worker's settings and the named variables of a shell.
func (u *upCommand) merge(saved, shell local.Env, names ...string) local.Env {
	return without(saved.Merge(shell, slices.Concat(names, u.env)...), u.unset)
}

func without(e local.Env, names []string) local.Env {
	out := maps.Clone(e)
	maps.DeleteFunc(out, func(name, _ string) bool { return slices.Contains(names, name) })
	return out
}

// noteFormerNeeds must precede a change of the store. Clusters that are taken over have not used this worker's identity, so they do not fix it.
func (u *upCommand) noteFormerNeeds(ctx context.Context, previous *local.Config) {
	if previous != nil && (u.from != "" || u.adoptStore) {
		used, _ := cli.UsedVariables(ctx, previous)
		u.former = &used
	}
}

// saveVariables gives a configuration this shell's variables that are needed. With protect, only --env replaces a saved one.
func (u *upCommand) saveVariables(ctx context.Context, c *local.Config, protect bool) {
	used, _ := cli.UsedVariables(ctx, c)
	shell := local.Shell()
	u.needed = used.In(shell)
	if protect {
		shell = c.Env.Protect(shell, *cmp.Or(u.former, &used), u.env)
	}
	c.Env = u.merge(c.Env, shell, append(local.Referenced(c.CodecKeys), u.needed...)...)
	c.Name(used, u.env...)
	if kept := c.LimitFiles(used, u.from != "" || u.adoptStore); len(kept) > 0 {
		fmt.Fprintf(u.app.Err, "Specs may still refer to these files, while clusters or sources use them: %s\n", strings.Join(kept, ", "))
	}
	if missing := used.Missing(c.Env); u.from != "" && len(missing) > 0 {
		fmt.Fprintf(u.app.Err, "Warning: clusters or sources refer to variables that this shell lacks. Export them, and run: %s\n",
			remedy.SaveVariables(missing...))
	}
}

// removeUnused removes the saved variables that nothing uses, and updates c and r. It needs the running installation, since an operation may
// have a spec that is not recorded yet.
func (u *upCommand) removeUnused(ctx context.Context, c *local.Config, r *local.Result) error {
	used, _ := cli.UsedVariables(ctx, c)
	unused := c.Unused(used)
	if len(unused) == 0 {
		return nil
	}
	u.app.Config.UseLocal(u.folder, c)
	if running, err := localOperations(ctx, u.app); err != nil || len(running) > 0 {
		return err
	}
	var next local.Config
	after, err := u.folder.Up(ctx, false, func(previous *local.Config) (*local.Config, error) {
		next = *cmp.Or(previous, c)
		used, _ = cli.UsedVariables(ctx, &next) // an operation may have ended meanwhile
		stillUnused := next.Unused(used)
		unused = slices.DeleteFunc(unused, func(name string) bool { return !slices.Contains(stillUnused, name) })
		next.Env = without(next.Env, unused)
		return &next, nil
	})
	if err != nil || len(unused) == 0 {
		return err
	}
	*c, r.Restarted, r.Console, r.NoConsole = next, r.WasRunning, after.Console, after.NoConsole
	fmt.Fprintf(u.app.Err, "Removed the saved variables that no cluster uses: %s\n", strings.Join(unused, ", "))
	return nil
}
