package world

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-git/go-billy/v5/memfs"
	"github.com/go-git/go-billy/v5/util"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/capability"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
	"github.com/go-git/go-git/v5/plumbing/transport/server"
	"github.com/go-git/go-git/v5/storage/memory"
)

// Repository is a Git repository with the branch main.
type Repository struct {
	URL string

	w *World
	// storage is replaced by each commit, so that fetches need no lock.
	storage *memory.Storage
	head    []plumbing.Hash
}

// Repository returns the repository with a name. It has no commit at first.
func (w *World) Repository(name string) *Repository {
	w.mu.Lock()
	defer w.mu.Unlock()
	path := "/" + name + ".git"
	if w.repositories[path] == nil {
		w.repositories[path] = &Repository{URL: "https://git.invalid" + path, w: w, storage: memory.NewStorage()}
	}
	return w.repositories[path]
}

// Commit adds a commit with exactly these files, by path, and returns its id.
func (r *Repository) Commit(files map[string]string) string { return r.commit(files, true) }

// ForcePush replaces the history by one such commit.
func (r *Repository) ForcePush(files map[string]string) string { return r.commit(files, false) }

func (r *Repository) commit(files map[string]string, follows bool) string {
	w := r.w
	w.mu.Lock()
	defer w.mu.Unlock()
	storage, folder := memory.NewStorage(), memfs.New()
	options := git.CommitOptions{AllowEmptyCommits: true, Author: &object.Signature{Name: "Operator", Email: "operator@example.com", When: time.Now()}}
	if follows {
		options.Parents = r.head
		for _, o := range r.storage.Objects {
			_, err := storage.SetEncodedObject(o)
			w.must(err)
		}
	}
	repo, err := git.InitWithOptions(storage, folder, git.InitOptions{DefaultBranch: plumbing.Main})
	w.must(err)
	tree, err := repo.Worktree()
	w.must(err)
	for name, text := range files {
		w.must(util.WriteFile(folder, name, []byte(text), 0o644))
		w.must(tree.AddWithOptions(&git.AddOptions{Path: name, SkipStatus: true}))
	}
	id, err := tree.Commit(fmt.Sprintf("Change %d", w.next()), &options)
	w.must(err)
	r.storage, r.head = storage, []plumbing.Hash{id}
	return id.String()
}

// serveGit makes go-git take all repositories with https from this world.
func (w *World) serveGit() {
	client.InstallProtocol("https", gitServer{server.NewClient(gitLoader{w})})
}

type gitLoader struct{ w *World }

func (l gitLoader) Load(at *transport.Endpoint) (storer.Storer, error) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if l.w.faults[GitAway] {
		return nil, errors.New("connection refused")
	}
	if r := l.w.repositories[at.Path]; r != nil {
		return r.storage, nil
	}
	return nil, transport.ErrRepositoryNotFound
}

// gitServer is that of go-git, which takes no login and knows no depth: it sends the whole history.
type gitServer struct{ transport.Transport }

func (s gitServer) NewUploadPackSession(at *transport.Endpoint, _ transport.AuthMethod) (transport.UploadPackSession, error) {
	session, err := s.Transport.NewUploadPackSession(at, nil)
	return wholeHistory{session}, err
}

type wholeHistory struct{ transport.UploadPackSession }

func (s wholeHistory) UploadPack(ctx context.Context, req *packp.UploadPackRequest) (*packp.UploadPackResponse, error) {
	req.Depth = packp.DepthCommits(0)
	req.Capabilities.Delete(capability.Shallow)
	return s.UploadPackSession.UploadPack(ctx, req)
}
