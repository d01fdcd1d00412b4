// Package local runs Temporal, a worker and the console on this machine, for ichor up. A supervisor process starts them and restarts
// them when they exit. All state is in one folder, and every function may be repeated and may run in several processes at once.
package local

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// FolderVariable is the environment variable that overrides the default folder.
const FolderVariable = "ICHOR_LOCAL_DIR"

// Folder is the absolute path of the folder with the state of a local installation.
type Folder string

// Config is what ichor up saves. The supervisor reads it whenever it starts a process, so it needs nothing from a shell.
type Config struct {
	// Version is that of the ichor that wrote the file.
	Version string `json:"version"`
	// Ichor, Worker and Temporal are the absolute paths of the programs.
	Ichor    string `json:"ichor"`
	Worker   string `json:"worker"`
	Temporal string `json:"temporal"`
	// Port is the first port to try for Temporal.
	Port int `json:"port"`
	// Service is true if systemd runs the supervisor.
	Service bool `json:"service,omitempty"`
	// Store, StoreKey, TaskQueue and CodecKeys are the settings that the worker and the commands share.
	Store     string `json:"store"`
	StoreKey  string `json:"storeKey,omitempty"`
	TaskQueue string `json:"taskQueue"`
	CodecKeys string `json:"codecKeys,omitempty"`
	// Inode is that of the folder, which tells a copy. It is 0 in the files of older releases.
	Inode uint64 `json:"inode,omitempty"`
	// Env is the environment of the worker. It contains credentials.
	Env Env `json:"env,omitempty"`
}

const configFile = "local.json"

func (f Folder) path(names ...string) string {
	return filepath.Join(string(f), filepath.Join(names...))
}

// Logs is the folder with the log of each process.
func (f Folder) Logs() string { return f.path("logs") }

// ConfigFile is the file with the saved configuration.
func (f Folder) ConfigFile() string { return f.path(configFile) }

// Config returns the saved configuration, or nil if ichor up has never run.
func (f Folder) Config() (*Config, error) {
	body, err := os.ReadFile(f.path(configFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var c Config
	if err == nil {
		err = json.Unmarshal(body, &c)
	}
	return &c, fault.Wrap(fault.Unavailable, "read "+f.path(configFile), err)
}

// save replaces the configuration; nil removes it.
func (f Folder) save(c *Config) error {
	if c == nil {
		return os.Remove(f.path(configFile))
	}
	body, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(f.path(configFile), body)
}

func writeFile(name string, body []byte) error {
	return replaceFile(name, 0o600, func(w *os.File) error {
		_, err := w.Write(body)
		return err
	})
}

// replaceFile writes a file atomically. The caller holds the lock of commands, so the temporary name is fixed, and the
// next attempt overwrites what a killed one has left.
func replaceFile(name string, mode fs.FileMode, fill func(*os.File) error) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	temp, err := os.OpenFile(name+".tmp", os.O_CREATE|os.O_RDWR|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	if err := errors.Join(fill(temp), temp.Sync(), temp.Close()); err != nil {
		return errors.Join(err, os.Remove(temp.Name()))
	}
	return os.Rename(temp.Name(), name)
}
