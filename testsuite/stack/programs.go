package stack

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// Root returns the folder of the repository: the nearest one above the working
// directory that has a go.mod. Builds trim paths, so the program itself does not
// know where its source was.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", errors.New("there is no go.mod in any folder above the working directory")
		}
		dir = up
	}
}

// Program is the file of one of the programs.
func (s *Stack) Program(name string) string { return filepath.Join(s.opts.Bin, name) }

// Use takes ichor and ichor-worker from another folder from now on, such as that of a released commit; empty means
// Options.Bin. Running workers stay.
func (s *Stack) Use(folder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.product = folder
}

func (s *Stack) productProgram(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return filepath.Join(cmp.Or(s.product, s.opts.Bin), name)
}

// programs are those that a stack and its tests start.
var programs = []string{
	"ichor", "ichor-worker", "devcloud", "tools/temporal", "tools/kine", "tools/kube-apiserver",
	"tools/kube-controller-manager", "tools/kube-scheduler",
}

// Missing lists the programs that have not been built, those of further clouds
// included, with the command that builds them; nil if there are all.
func Missing(bin string, clouds ...Cloud) error {
	var extra []string
	for _, c := range clouds {
		extra = append(extra, c.Programs...)
	}
	return missing(bin, extra)
}

func missing(bin string, extra []string) error {
	var errs []error
	for _, p := range slices.Concat(programs, extra) {
		if _, err := os.Stat(filepath.Join(bin, p)); err != nil {
			errs = append(errs, err)
		}
	}
	if errs != nil {
		errs = append(errs, errors.New("build them with: make build tools, and make bin/tools/NAME for the programs of a cloud"))
	}
	return errors.Join(errs...)
}

// Programs returns the folder of the repository and that of its programs, which is
// bin unless ICHOR_BIN names another one. It is an error, as of Missing, when one of
// a stack's programs or of the extra ones is not there.
func Programs(extra ...string) (root, bin string, err error) {
	if root, err = Root(); err != nil {
		return "", "", err
	}
	bin = cmp.Or(os.Getenv("ICHOR_BIN"), filepath.Join(root, "bin"))
	return root, bin, missing(bin, extra)
}

// Suite returns the results of Chosen and of Programs, with the programs of that cloud.
func Suite(extra ...string) (chosen Cloud, root, bin string, err error) {
	if chosen, err = Chosen(); err == nil {
		root, bin, err = Programs(slices.Concat(chosen.Programs, extra)...)
	}
	return chosen, root, bin, err
}
