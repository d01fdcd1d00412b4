//go:build !slim

package gitsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/capability"
	"github.com/go-git/go-git/v5/plumbing/storer"
	"github.com/go-git/go-git/v5/plumbing/transport"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const (
	opHead = "read the branches of the repository"
	opRead = "read the repository"
)

// maxBytes limits the objects of a fetch, which are in memory.
const maxBytes = 256 << 20

// depths are the numbers of commits that are fetched, one after the other, until the history reaches back to an
// earlier commit; zero is all of them.
var depths = []int{1, 5, recentCommits, 1000, 0}

// recentCommits is the number of commits that are fetched however large their files are.
const recentCommits = 50

func (b Branch) ref() plumbing.ReferenceName { return plumbing.NewBranchReferenceName(b.Name) }

// allowMultiAck lets go-git name multi_ack, without which Azure DevOps and AWS CodeCommit refuse a fetch. It cannot negotiate with
// it, but a fetch into an empty storage has nothing to negotiate.
var allowMultiAck = sync.OnceFunc(func() { transport.UnsupportedCapabilities = []capability.Capability{capability.ThinPack} })

func (b Branch) remote(s *storage) *git.Remote {
	allowMultiAck()
	return git.NewRemote(s, &config.RemoteConfig{Name: git.DefaultRemoteName, URLs: []string{b.URL}})
}

// Head returns the id of the newest commit. Errors: NotFound when there is no such repository or branch,
// Unauthorized, Invalid settings, Unavailable.
func (b Branch) Head(ctx context.Context) (string, error) {
	auth, err := b.auth()
	if err != nil {
		return "", err
	}
	refs, err := within(ctx, func() ([]*plumbing.Reference, error) {
		return b.remote(newStorage(maxBytes)).ListContext(ctx, &git.ListOptions{Auth: auth})
	})
	if err != nil {
		return "", gitFault(opHead, err)
	}
	for _, r := range refs {
		if r.Name() == b.ref() {
			return r.Hash().String(), nil
		}
	}
	return "", fault.New(fault.NotFound, opHead, "there is no branch %q", b.Name)
}

// Read fetches the newest commit. If there are earlier commits, by their ids or the first digits, it must be one of
// them or descend from one. Errors: as of Head; Conflict when it does not, since the history was rewritten; Unsafe when no
// signer has signed it; Quota when it is too large. With Conflict and Unsafe the result has its id.
func (b Branch) Read(ctx context.Context, earlier ...string) (Commit, error) {
	return b.read(ctx, maxBytes, earlier)
}

func (b Branch) read(ctx context.Context, limit int64, earlier []string) (Commit, error) {
	auth, err := b.auth()
	if err != nil {
		return Commit{}, err
	}
	s := newStorage(limit)
	head, err := b.fetch(ctx, auth, 1, s)
	if err != nil {
		return Commit{}, err
	}
	if len(earlier) > 0 {
		if err := b.follows(ctx, auth, s, head, earlier, limit); err != nil {
			return Commit{ID: head.String()}, err
		}
	}
	return b.open(s, head)
}

// follows fetches as much history as it takes to see that the commit in a storage descends from an earlier one. Most often that
// is its parent. The files of recent commits between them do not count against the limit.
func (b Branch) follows(ctx context.Context, auth transport.AuthMethod, s *storage, head plumbing.Hash, earlier []string, limit int64) error {
	for i := 0; ; i++ {
		found, whole, err := descends(s, head, earlier)
		switch {
		case err != nil:
			return gitFault(opRead, err)
		case found:
			return nil
		case whole:
			return fault.New(fault.Conflict, opRead, "the history of branch %q was rewritten: commit %.7s does not follow %.7s", b.Name, head, earlier[0])
		case i == len(depths)-1:
			return fault.New(fault.Unavailable, opRead, "the server did not send the whole history of branch %q", b.Name)
		}
		s = newStorage(limit)
		s.onlyCommits = true
		if depths[i] >= recentCommits { // or a rewritten branch of a large repository would look like a server that does not answer
			s.mostPacked = 2 * limit
		}
		if _, err = b.fetch(ctx, auth, depths[i+1], s); fault.Is(err, fault.Quota) {
			return fault.New(fault.Conflict, opRead,
				"commit %.7s does not follow %.7s within %d commits, and the whole history is too large to be read", head, earlier[0], depths[i])
		} else if err != nil {
			return err
		}
	}
}

// within calls f and returns when the context ends. The login with SSH knows no context, so f may go on until the
// connection ends.
func within[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// fetch reads the newest commits of the branch into a storage, and returns the id of the first.
func (b Branch) fetch(ctx context.Context, auth transport.AuthMethod, depth int, s *storage) (plumbing.Hash, error) {
	head, err := within(ctx, func() (*plumbing.Reference, error) {
		err := b.remote(s).FetchContext(ctx, &git.FetchOptions{
			RefSpecs: []config.RefSpec{config.RefSpec(fmt.Sprintf("+%[1]s:%[1]s", b.ref()))}, Depth: depth, Auth: auth, Tags: git.NoTags,
		})
		if err != nil {
			return nil, err
		}
		return s.Reference(b.ref())
	})
	if err != nil {
		return plumbing.ZeroHash, gitFault(opRead, err)
	}
	return head.Hash(), nil
}

// descends reports whether a commit is one of earlier ones or descends from one. whole is false if the storage does
// not have all of its history.
func descends(s storer.EncodedObjectStorer, from plumbing.Hash, earlier []string) (found, whole bool, err error) {
	whole = true
	seen := map[plumbing.Hash]bool{from: true}
	for queue := []plumbing.Hash{from}; len(queue) > 0; queue = queue[1:] {
		id := queue[0].String()
		if slices.ContainsFunc(earlier, func(e string) bool { return e != "" && strings.HasPrefix(id, e) }) {
			return true, whole, nil
		}
		c, err := object.GetCommit(s, queue[0])
		if errors.Is(err, plumbing.ErrObjectNotFound) {
			whole = false
			continue
		}
		if err != nil {
			return false, false, err
		}
		for _, p := range c.ParentHashes {
			if !seen[p] {
				seen[p] = true
				queue = append(queue, p)
			}
		}
	}
	return false, whole, nil
}

// open checks the signature of a commit and opens its files.
func (b Branch) open(s *storage, id plumbing.Hash) (Commit, error) {
	var signer string
	if b.Signers != "" {
		raw, err := rawCommit(s, id)
		if err != nil {
			return Commit{}, gitFault(opRead, err)
		}
		if signer, err = verify(raw, b.Signers); err != nil {
			return Commit{ID: id.String()}, fault.New(fault.Unsafe, opRead, "commit %.7s %v", id, err)
		}
	}
	c, err := object.GetCommit(s, id)
	if err != nil {
		return Commit{}, gitFault(opRead, err)
	}
	tree, err := c.Tree()
	if err != nil {
		return Commit{}, gitFault(opRead, err)
	}
	return Commit{
		ID: id.String(), Author: c.Author.Name, Subject: firstLine(c.Message), Time: c.Committer.When.UTC(), Files: files{s, tree}, Signer: signer,
	}, nil
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return line
}

func rawCommit(s *storage, id plumbing.Hash) ([]byte, error) {
	o, err := s.EncodedObject(plumbing.CommitObject, id)
	if err != nil {
		return nil, err
	}
	r, err := o.Reader()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // opened for reading
	return io.ReadAll(r)
}

// gitFault gives an error of go-git a kind.
func gitFault(op string, err error) error {
	var f *fault.Error
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, transport.ErrAuthenticationRequired), errors.Is(err, transport.ErrAuthorizationFailed),
		errors.Is(err, transport.ErrInvalidAuthMethod):
		return fault.Wrap(fault.Unauthorized, op, err)
	case errors.Is(err, transport.ErrRepositoryNotFound), errors.Is(err, transport.ErrEmptyRemoteRepository),
		errors.Is(err, git.NoMatchingRefSpecError{}):
		return fault.Wrap(fault.NotFound, op, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.Unavailable, op, "the server did not answer in time")
	}
	return fault.Wrap(fault.Unavailable, op, err)
}
