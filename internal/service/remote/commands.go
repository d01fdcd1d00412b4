package remote

import "github.com/ichor-project/ichor/internal/people/access"

// Served is a command of ichor that works through a server.
type Served struct {
	// Needs is the action on the cluster that it names; empty if it needs none.
	Needs access.Action
	// Direct are the flags with which it still needs direct access.
	Direct []string
}

// Commands are those that use the server after a sign-in.
var Commands = map[string]Served{
	"audit": {}, "list": {}, "machines list": {}, "source list": {}, "token create": {}, "token list": {}, "token revoke": {},

	"backups": {access.View, []string{"from"}}, "fleet show": {Needs: access.View}, "group": {Needs: access.View}, "groups": {Needs: access.View},
	"logs": {Needs: access.View}, "source show": {Needs: access.View}, "status": {Needs: access.View}, "support": {Needs: access.View},
	"watch": {Needs: access.View}, "kubeconfig": {access.Kubeconfig, []string{"ttl"}},

	"approve": {Needs: access.Approve}, "backup": {Needs: access.Backup}, "cancel": {Needs: access.Cancel},
	"pause": {Needs: access.Pause}, "resume": {Needs: access.Resume}, "scale": {Needs: access.Scale}, "skip-node": {Needs: access.Skip},
	"source pause": {Needs: access.Pause}, "source resume": {Needs: access.Resume},
	"fleet pause": {Needs: access.Pause}, "fleet resume": {Needs: access.Resume},
	"fleet approve": {Needs: access.Approve}, "fleet expedite": {Needs: access.Approve}, "fleet skip": {Needs: access.Skip},

	"access": {Needs: access.ViewAccess}, "delete": {access.Delete, []string{"forget", "delete-volumes-of"}},
	"machines allow-reset": {Needs: access.AllowReset},
	"recover":              {access.Recover, []string{"from", "file", "take-over"}},
	"replace":              {Needs: access.Replace}, "restore": {access.Restore, []string{"file"}},
	"rollback": {Needs: access.Rollback}, "rotate": {Needs: access.Rotate}, "talosconfig": {access.Talosconfig, []string{"ttl"}},
	"unprotect": {Needs: access.Unprotect},
}

// OwnCommands work after a sign-in as before. All others need direct access.
var OwnCommands = []string{
	"addons list", "addons render", "codec-server", "compare", "console", "credential", "down", "init", "login", "logout", "machines inspect",
	"server", "spec schema", "spec show", "store create", "up", "validate", "version",
}
