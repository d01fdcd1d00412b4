package remote

import (
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
)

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

	"approve": {Needs: ops.Approve.Needs}, "backup": {Needs: ops.Backup.Needs}, "cancel": {Needs: ops.Cancel.Needs},
	"pause": {Needs: ops.Pause.Needs}, "resume": {Needs: ops.Resume.Needs}, "scale": {Needs: ops.Scale.Needs}, "skip-node": {Needs: ops.SkipNode.Needs},
	"source pause": {Needs: ops.PauseSource.Needs}, "source resume": {Needs: ops.ResumeSource.Needs},
	"fleet pause": {Needs: access.Pause}, "fleet resume": {Needs: access.Resume},
	"fleet approve": {Needs: access.Approve}, "fleet expedite": {Needs: access.Approve}, "fleet skip": {Needs: access.Skip},

	"delete": {ops.Delete.Needs, []string{"forget", "delete-volumes-of"}}, "machines allow-reset": {Needs: ops.AllowReset.Needs},
	"recover": {ops.Recover.Needs, []string{"from", "file", "take-over"}}, "restore": {ops.Restore.Needs, []string{"file"}},
	"replace": {Needs: ops.Replace.Needs}, "rollback": {Needs: ops.Rollback.Needs}, "rotate": {Needs: ops.Rotate.Needs},
	"unprotect": {Needs: ops.Unprotect.Needs}, "access": {Needs: access.ViewAccess}, "talosconfig": {access.Talosconfig, []string{"ttl"}},
}

// OwnCommands work after a sign-in as before. All others need direct access.
var OwnCommands = []string{
	"addons list", "addons render", "codec-server", "compare", "console", "credential", "down", "init", "login", "logout", "machines inspect",
	"server", "spec schema", "spec show", "store create", "up", "validate", "version",
}
