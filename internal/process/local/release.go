package local

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/blang/semver/v4"

	"github.com/ichor-project/ichor/internal/base/download"
	"github.com/ichor-project/ichor/internal/base/fault"
)

const (
	// TemporalVersion is the release of Temporal's CLI that is downloaded. It contains server 1.31.2.
	TemporalVersion = "1.8.2"
	// TemporalReleases is where Temporal publishes its CLI.
	TemporalReleases = "https://github.com/temporalio/cli/releases/download"

	// maxDownload limits the archive and the program, in bytes.
	maxDownload     = 1 << 30
	downloadTimeout = 30 * time.Minute
)

// archiveDigests are the SHA-256 digests of the archives of TemporalVersion.
var archiveDigests = map[string]string{
	"linux_amd64":  "d8421bda989e6514b4bdb4d63a9012a8a05a806892e881a5aad8510496349a94",
	"linux_arm64":  "83600a8fac6e3da54093e5da6918d399f501532b9f1172235603f9606f4ac6e4",
	"darwin_amd64": "489d7f5420cae02b559774ac23df035141954c33a51dba96f5759a0ddccdf1b6",
	"darwin_arm64": "dacdc3587682c04cf27e67c8878ca2d755230b6ad63c0c6ebddd7348ae90ed94",
}

var (
	// oldestServer is the oldest version that Ichor's tests run on.
	oldestServer  = semver.Version{Major: 1, Minor: 29}
	serverVersion = regexp.MustCompile(`\(Server (\d+\.\d+\.\d+)`)
	hexDigest     = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Source is where Temporal's CLI is downloaded from. The zero value is the pinned release from its publisher.
type Source struct {
	// Mirror replaces TemporalReleases.
	Mirror string
	// SHA256 replaces the pinned digest, for a mirror with its own build.
	SHA256 string
}

// Validate returns what is wrong with a source, by the name of its flag.
func (s Source) Validate() error {
	if u, err := url.Parse(s.Mirror); s.Mirror != "" && (err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http") {
		return errors.New("--temporal-mirror: must be an https or http URL")
	}
	if s.SHA256 != "" && !hexDigest.MatchString(s.SHA256) {
		return errors.New("--temporal-sha256: must be 64 lowercase hexadecimal digits, as sha256sum prints them")
	}
	return nil
}

// FindTemporal returns the path of Temporal's CLI: the previous one, a copy of one in PATH that is new enough, or a downloaded one. The
// program must stay the same because the server does not migrate its SQLite schema. Call it only from the function passed to Up.
func (f Folder) FindTemporal(ctx context.Context, previous string, from Source, progress io.Writer) (string, error) {
	if _, err := exec.LookPath(previous); err == nil {
		return previous, nil
	}
	if found, err := exec.LookPath("temporal"); err == nil {
		if newEnough(ctx, found) {
			kept, err := f.keep(ctx, found)
			if err == nil || ctx.Err() != nil {
				return kept, fault.Wrap(fault.Unavailable, "copy "+found, err)
			}
			fmt.Fprintf(progress, "Warning: cannot keep a copy of %s: %v. Do not upgrade it, since Temporal does not migrate its database.\n", found, err)
			return filepath.Abs(found)
		}
		if err := ctx.Err(); err != nil { // an interrupted check says nothing about the program
			return "", fault.Wrap(fault.Unavailable, "check "+found, err)
		}
		fmt.Fprintf(progress, "Not using %s: Ichor needs Temporal server %s or later.\n", found, oldestServer)
	}
	const op = "download Temporal"
	platform := runtime.GOOS + "_" + runtime.GOARCH
	digest := cmp.Or(from.SHA256, archiveDigests[platform])
	if digest == "" {
		return "", fault.New(fault.Unavailable, op, "there is no release for %s; install the temporal CLI in PATH", platform)
	}
	program := f.path("bin", "temporal-"+digest[:12])
	if _, err := exec.LookPath(program); err == nil {
		return program, nil
	}
	u, err := url.Parse(cmp.Or(from.Mirror, TemporalReleases))
	if err != nil {
		return "", fault.New(fault.Invalid, op, "the mirror is not a URL")
	}
	u = u.JoinPath("v"+TemporalVersion, "temporal_cli_"+TemporalVersion+"_"+platform+".tar.gz")
	fmt.Fprintf(progress, "Downloading Temporal CLI %s from %s.\n", TemporalVersion, u.Host)
	if err := replaceFile(program, 0o700, func(w *os.File) error { return fetch(ctx, u, digest, w) }); err != nil {
		return "", fault.New(fault.Unavailable, op, "%s: %v. Install the temporal CLI in PATH, or set --temporal-mirror", path.Base(u.Path), err)
	}
	return program, nil
}

// keep links or copies a program into the folder, where an upgrade of its package does not reach it. An earlier copy stays, since it may have
// created the database.
func (f Folder) keep(ctx context.Context, program string) (string, error) {
	program, err := filepath.EvalSymlinks(program)
	if err != nil {
		return "", err
	}
	source, err := os.Open(program)
	if err != nil {
		return "", err
	}
	defer func() { _ = source.Close() }() // opened for reading
	start := make([]byte, 2)
	if _, err := source.ReadAt(start, 0); err == nil && string(start) == "#!" {
		return "", errors.New("it is a script that runs another program")
	}
	// Under another name than temporal, the shim of a version manager fails the check below.
	kept := f.path("bin", "temporal-kept")
	if err := os.MkdirAll(filepath.Dir(kept), 0o700); err != nil {
		return "", err
	}
	err = os.Link(program, kept)
	earlier := errors.Is(err, os.ErrExist)
	if err != nil && !earlier {
		err = replaceFile(kept, 0o700, func(w *os.File) error {
			_, err := io.Copy(w, source)
			return err
		})
		if err != nil {
			return "", err
		}
	}
	if !newEnough(ctx, kept) {
		err := cmp.Or(ctx.Err(), errors.New("it does not run from another folder"))
		if !earlier {
			err = errors.Join(err, os.Remove(kept))
		}
		return "", err
	}
	return kept, nil
}

// newEnough reports whether a program contains a server that Ichor supports.
//
// Vendor text: the CLI prints its versions in no other form.
func newEnough(ctx context.Context, program string) bool {
	out, err := exec.CommandContext(ctx, program, "--version").Output()
	m := serverVersion.FindSubmatch(out)
	if err != nil || m == nil {
		return false
	}
	v, err := semver.Parse(string(m[1]))
	return err == nil && v.GTE(oldestServer)
}

// fetch writes the program in an archive to w. After an error, the content of w must not be used.
func fetch(ctx context.Context, u *url.URL, digest string, w io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept-Encoding", "identity") // the digest is that of the compressed file
	resp, err := download.Do(req, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	sum := sha256.New()
	archive := io.TeeReader(io.LimitReader(resp.Body, maxDownload), sum)
	extractErr := extract(archive, w)
	if _, err := io.Copy(io.Discard, archive); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != digest {
		return fmt.Errorf("its SHA-256 is %s, expected %s (for a mirror with its own build, set --temporal-sha256)", got, digest)
	}
	return extractErr
}

func extract(archive io.Reader, w io.Writer) error {
	unzipped, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	for files := tar.NewReader(io.LimitReader(unzipped, maxDownload)); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return errors.New("the archive does not contain the file temporal")
		}
		if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeReg && strings.TrimPrefix(h.Name, "./") == "temporal" {
			_, err := io.CopyN(w, files, h.Size)
			return err
		}
	}
}
