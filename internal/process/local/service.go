package local

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Unit is the name of the systemd user unit.
const Unit = "ichor.service"

// supervisorArgs are the arguments with which ichor calls Supervise.
var supervisorArgs = []string{"up", "--supervise"}

// supervisorEnv selects the folder, and keeps an error in the user's configuration file from stopping the supervisor.
func (f Folder) supervisorEnv() Env {
	return Env{FolderVariable: string(f), "ICHOR_CONFIG": os.DevNull}
}

func unitFile() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "systemd", "user", Unit), err
}

// unitQuote quotes for systemd, which reads C escapes in double quotes, and expands specifiers that begin with a percent sign.
func unitQuote(s string) string { return strings.ReplaceAll(strconv.Quote(s), "%", "%%") }

// service is the systemd user unit that runs the supervisor of a folder.
type service struct{ folder Folder }

// ownsUnit reports whether the unit exists and runs the folder. All folders of a user share its name.
func (s service) ownsUnit() bool {
	name, err := unitFile()
	if err != nil {
		return false
	}
	text, err := os.ReadFile(name)
	return err == nil && strings.Contains(string(text), "\nEnvironment="+unitQuote(FolderVariable+"="+string(s.folder))+"\n")
}

// unit returns the text of the unit. It contains no credentials, since systemctl shows them to other users.
func (s service) unit(c *Config) string {
	var env strings.Builder
	for _, pair := range s.folder.supervisorEnv().environ() {
		env.WriteString("Environment=" + unitQuote(pair) + "\n")
	}
	return fmt.Sprintf(`# Written by ichor up --service, which overwrites changes. Use: systemctl --user edit ichor
[Unit]
Description=Ichor: Temporal and a worker

[Service]
Type=exec
ExecStart=%s %s
%sRestart=on-failure
RestartSec=5
# The supervisor stops the worker before Temporal.
KillMode=mixed

[Install]
WantedBy=default.target
`, unitQuote(c.Ichor), strings.Join(supervisorArgs, " "), &env)
}

// install writes and enables the unit.
func (s service) install(ctx context.Context, c *Config) error {
	name, err := unitFile()
	if err != nil {
		return err
	}
	if _, err := os.Lstat(name); err == nil && !s.ownsUnit() {
		return fault.New(fault.Unavailable, "", "%s belongs to another installation than %s; run: %s, or remove that unit first",
			name, s.folder, remedy.UpWithoutService())
	}
	if err := systemctl(ctx, "daemon-reload"); err != nil { // nothing is written without a systemd user session
		return fault.New(fault.Unavailable, "", "%v; without a systemd user session, run: %s", err, remedy.UpWithoutService())
	}
	if err := writeFile(name, []byte(s.unit(c))); err != nil {
		return err
	}
	return systemctl(ctx, "enable", Unit) // also reloads the units
}

// remove disables and deletes the unit of the folder. It needs no systemd, so that it also works where the session is gone.
func (s service) remove() error {
	if !s.ownsUnit() {
		return nil
	}
	name, err := unitFile()
	if err != nil {
		return err
	}
	if err := ignoreMissing(os.Remove(filepath.Join(filepath.Dir(name), "default.target.wants", Unit))); err != nil {
		return err
	}
	return ignoreMissing(os.Remove(name))
}

func systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", append([]string{"--user"}, args...)...).CombinedOutput() //nolint:gosec // constant arguments
	if err != nil {
		return fmt.Errorf("systemctl --user %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
