// Package gitsource reads a branch of a Git repository into memory: its newest commit with the files, whether it
// descends from an earlier one, and who signed it. It writes no files and runs no program.
//
// The build tag slim leaves it out of workers, as it does with the SDK of EC2, so that a first demo is compiled
// sooner.
package gitsource

import (
	"io/fs"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
)

// Branch is a branch of a repository, with what is needed to read it.
type Branch struct {
	// URL begins with https:// or ssh://, or is USER@HOST:PATH.
	URL, Name string
	// Login is a token or, with SSH, a private key. It may be empty for https.
	Login secrets.Value
	// KnownHosts are the keys of the SSH server, in the format of ssh-keyscan.
	KnownHosts string
	// Signers are OpenPGP and SSH public keys. If the text is not empty, one of them must have signed the newest commit.
	Signers string
}

// Commit is a commit with its files.
type Commit struct {
	ID, Author, Subject string
	Time                time.Time
	Files               Files
	// Signer is the key whose signature was verified: the fingerprint of an SSH key, or that of an OpenPGP key after its identity.
	Signer string
}

// Files are the files of a commit, by their paths in the repository. Only regular files can be opened. It is safe for concurrent use.
type Files interface {
	fs.FS
	// List returns the paths of the regular files in a folder and in those below it; none if there is no such folder.
	// The empty path is the whole repository. others cannot be opened: symbolic links, submodules, and names that are no UTF-8.
	List(folder string) (regular, others []string, err error)
	// ID identifies the content of a regular file in all commits. It is empty for any other path.
	ID(name string) string
}
