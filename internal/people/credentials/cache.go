package credentials

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// renewBefore is how long before its expiry a certificate is renewed.
	renewBefore = 5 * time.Minute
	// renewSoon is the time until the next renewal after one has failed, and while the CA is being replaced.
	renewSoon = time.Minute
	// lockEvery is the time between two attempts to take a lock.
	lockEvery = 20 * time.Millisecond

	cacheSuffix = ".credential"
	opCache     = "cache personal credentials"
)

// Issue gets a certificate for a request, usually from the server.
type Issue func(ctx context.Context, request []byte) (Certificate, error)

// Fetch makes a key and gets its certificate. Errors: those of issue; Internal if the answer is not for this key.
func Fetch(ctx context.Context, issue Issue, now time.Time) (Credential, error) {
	key, request, err := NewRequest()
	if err != nil {
		return Credential{}, err
	}
	cert, err := issue(ctx, request)
	if err != nil {
		return Credential{}, err
	}
	if _, err := tls.X509KeyPair([]byte(cert.PEM), key.Reveal()); err != nil {
		return Credential{}, fault.New(fault.Internal, opIssue, "the answer has no certificate for the key of the request")
	}
	// Only the lifetime is taken from the signer, since this machine's clock may differ from its clock.
	renewIn := cert.ExpiresAt.Sub(cert.IssuedAt) - renewBefore
	if cert.Retiring {
		renewIn = min(renewIn, renewSoon)
	}
	return Credential{Certificate: cert, Key: key, RenewAt: now.Add(renewIn)}, nil
}

// Cache keeps credentials in files of mode 0600. Several processes may use it at once, and only one of them renews a credential.
type Cache struct {
	// Dir is a folder for the cache alone. It is created with mode 0700.
	Dir string
	Now func() time.Time
}

// cached is a file of the cache. Key and certificate share it, so that they always belong together.
type cached struct {
	Certificate Certificate `json:"certificate"`
	Key         []byte      `json:"key"`
	// FetchedAt and RenewAt are by this machine's clock.
	FetchedAt time.Time `json:"fetchedAt"`
	RenewAt   time.Time `json:"renewAt"`
}

func (e cached) credential() Credential {
	return Credential{Certificate: e.Certificate, Key: secrets.NewValue(e.Key), RenewAt: e.RenewAt}
}

// expiry is by this machine's clock.
func (e cached) expiry() time.Time {
	return e.FetchedAt.Add(e.Certificate.ExpiresAt.Sub(e.Certificate.IssuedAt))
}

// Get returns the credential of an id, which is any text that tells servers, people and clusters apart. It fetches one if there is none, or
// shortly before that expires. While the server is unavailable, the old one is used until it expires; after a refusal it is not.
// Errors: those of Fetch; Invalid if the folder cannot be written; Unavailable if ctx ends while another process renews.
func (c Cache) Get(ctx context.Context, id string, issue Issue) (Credential, error) {
	return c.get(ctx, id, issue, false)
}

// Renew is Get that always fetches. A command that writes a kubeconfig uses it, so that new rights and CAs count at once.
func (c Cache) Renew(ctx context.Context, id string, issue Issue) (Credential, error) {
	return c.get(ctx, id, issue, true)
}

func (c Cache) get(ctx context.Context, id string, issue Issue, renew bool) (Credential, error) {
	file := filepath.Join(c.Dir, cluster.Digest([]byte(id)))
	lock, err := lockFile(ctx, file+".lock")
	if err != nil {
		return Credential{}, err
	}
	defer func() { _ = lock.Close() }() // nothing was written
	file += cacheSuffix
	now := c.Now()
	old, has := readCached(file)
	has = has && !renew && !now.Before(old.FetchedAt) // else the clock was set back
	if has && now.Before(old.RenewAt) {
		return old.credential(), nil
	}
	fresh, err := Fetch(ctx, issue, now)
	if err == nil {
		return fresh, writeCached(file, cached{Certificate: fresh.Certificate, Key: fresh.Key.Reveal(), FetchedAt: now, RenewAt: fresh.RenewAt})
	}
	if now = c.Now(); !has || !now.Before(old.expiry()) || !fault.Is(err, fault.Unavailable, fault.RateLimited) {
		return Credential{}, err
	}
	old.RenewAt = now.Add(min(renewSoon, old.expiry().Sub(now)))
	return old.credential(), writeCached(file, old)
}

// Clear deletes all keys and certificates, as after a sign-out.
func (c Cache) Clear() error {
	files, err := os.ReadDir(c.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, f := range files {
		if strings.Contains(f.Name(), cacheSuffix) {
			err = errors.Join(err, removeFile(filepath.Join(c.Dir, f.Name())))
		}
	}
	return fault.Wrap(fault.Invalid, opCache, err)
}

func removeFile(name string) error {
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// lockFile holds a lock until the file is closed or the process ends.
func lockFile(ctx context.Context, name string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return nil, fault.Wrap(fault.Invalid, opCache, err)
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, opCache, err)
	}
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fault.Wrap(fault.Invalid, opCache, errors.Join(err, f.Close()))
		}
		select {
		case <-ctx.Done():
			_ = f.Close() // nothing was written
			return nil, fault.New(fault.Unavailable, opCache, "another process is still renewing them, and holds %s", name)
		case <-time.After(lockEvery):
		}
	}
}

// readCached ignores a file that is damaged or that others can read, so that a new key replaces it.
func readCached(name string) (e cached, ok bool) {
	info, err := os.Stat(name)
	if err != nil || info.Mode().Perm()&0o077 != 0 {
		return e, false
	}
	text, err := os.ReadFile(name)
	if err != nil || json.Unmarshal(text, &e) != nil {
		return e, false
	}
	_, err = tls.X509KeyPair([]byte(e.Certificate.PEM), e.Key)
	return e, err == nil
}

// writeCached replaces a file as a whole. The caller holds its lock.
func writeCached(name string, e cached) error {
	text, err := json.Marshal(e)
	if err != nil {
		return fault.Wrap(fault.Internal, opCache, err)
	}
	next := name + ".new"
	if err = removeFile(next); err == nil { // of a killed process; it would keep its mode
		err = os.WriteFile(next, text, 0o600)
	}
	if err == nil {
		err = os.Rename(next, name)
	}
	return fault.Wrap(fault.Invalid, opCache, err)
}
