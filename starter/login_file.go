package starter

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/credentials"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets"
)

// savedLogin is a sign-in to a server.
type savedLogin struct {
	URL     string    `json:"url"`
	Token   string    `json:"token"`
	CA      string    `json:"ca,omitempty"`
	User    string    `json:"user"`
	Expires time.Time `json:"expires"`
}

// loginFiles begins the names of the files of a sign-in; empty without a home folder. Each configuration file has its own, so that two
// of them can name two installations.
type loginFiles string

func (c *config) loginFiles() loginFiles {
	name := c.file
	if name == "" {
		name = defaultConfigFile()
	}
	return loginFiles(strings.TrimSuffix(name, filepath.Ext(name)))
}

func (f loginFiles) token() string { return string(f) + ".login.json" }

func (f loginFiles) cache() credentials.Cache {
	return credentials.Cache{Dir: string(f) + ".credentials", Now: time.Now}
}

// read returns nil if there is no sign-in. A file that cannot be used is an error, or commands would go to another installation.
func (f loginFiles) read() (*savedLogin, error) {
	if f == "" {
		return nil, nil
	}
	info, err := os.Stat(f.token())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var text []byte
	var saved savedLogin
	if err == nil {
		text, err = os.ReadFile(f.token())
	}
	switch {
	case err != nil:
	case info.Mode().Perm()&0o077 != 0:
		err = fmt.Errorf("%s has the mode %04o instead of 0600, so others may have read its token", f.token(), info.Mode().Perm())
	case json.Unmarshal(text, &saved) != nil || saved.URL == "" || saved.Token == "":
		return nil, fault.New(fault.Unauthorized, "read your sign-in", "%s is damaged; remove it with: %s", f.token(), remedy.Logout())
	default:
		return &saved, nil
	}
	if json.Unmarshal(text, &saved) == nil { // so that logout can end it
		return &saved, fault.New(fault.Unauthorized, "read your sign-in", "%v; end it with: %s", err, remedy.Logout())
	}
	return nil, fault.New(fault.Unauthorized, "read your sign-in", "%v; remove it with: %s", err, remedy.Logout())
}

// prepare makes the folder, so that a sign-in does not fail after its code is used.
func (f loginFiles) prepare() error {
	if f == "" {
		return usageError{Err: errors.New("there is no folder for the sign-in; set HOME, or name a file with --config")}
	}
	if err := os.MkdirAll(filepath.Dir(f.token()), 0o700); err != nil {
		return usageError{Err: err}
	}
	return nil
}

// write replaces the sign-in, and deletes the certificates of the earlier one.
func (f loginFiles) write(saved savedLogin) error {
	text, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	return errors.Join(f.cache().Clear(), writePrivate(f.token(), secrets.NewValue(append(text, '\n'))))
}

func (f loginFiles) remove() error {
	err := os.Remove(f.token())
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, f.cache().Clear())
}

// writePrivate writes a file that only its owner can read. It writes another file first and renames it, so
// that the file is never incomplete.
func writePrivate(name string, v secrets.Value) error {
	f, err := os.CreateTemp(filepath.Dir(name), ".ichor-*") // mode 0600
	if err != nil {
		return usageError{Err: err}
	}
	_, err = f.Write(v.Reveal())
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), os.Remove(f.Name()))
	}
	return nil
}
