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
	"github.com/ichor-project/ichor/internal/base/remedy"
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
	// Port is the first port to try for Temporal, in its own network. Those of the console and the UI follow from it.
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
	// Env is the environment of the worker. It contains credentials, and is stored encrypted, as StoreKey is.
	Env Env `json:"env,omitempty"`
	// Named are the variables of Env that people have asked for, and that nothing has needed yet.
	Named []string `json:"named,omitempty"`
	// LimitsFiles is false in the files of older releases, whose specs could refer to every file. Files are the exceptions: see LimitFiles.
	LimitsFiles bool     `json:"limitsFiles,omitempty"`
	Files       []string `json:"files,omitempty"`
	// Clear says that the file is not encrypted, as those of 0.8.0. Up ends that, but a failed Up puts back what that release can read.
	Clear bool `json:"-"`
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
	var stored storedConfig
	if err == nil {
		err = json.Unmarshal(body, &stored)
	}
	op := "read " + f.ConfigFile()
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, err)
	}
	c, err := keyFile(f.KeyFile()).unseal(stored)
	if err != nil {
		return nil, fault.New(fault.Unavailable, op, "%s does not decrypt it (%v). Restore that key, or remove both files, export your settings "+
			"and credentials, and run: %s", f.KeyFile(), err, remedy.AdoptStore())
	}
	return &c, nil
}

// save replaces the configuration; nil removes it.
func (f Folder) save(c *Config) error {
	if c == nil {
		return os.Remove(f.path(configFile))
	}
	stored, err := keyFile(f.KeyFile()).seal(*c)
	if err != nil {
		return err
	}
	body, err := json.MarshalIndent(stored, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(f.path(configFile), body)
}

// syncFolder makes the names in a folder durable.
func syncFolder(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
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
