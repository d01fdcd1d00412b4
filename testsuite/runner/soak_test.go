//go:build systems

package main

import (
	"regexp"
	"strings"
	"testing"
)

// seeded fails in its third run, and waits until it has been stopped and continued.
const seeded = `package sample

import (
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
)

func TestSeed(t *testing.T) {
	seeds, _ := os.ReadFile("../seeds")
	os.WriteFile("../seeds", append(seeds, os.Getenv("RAPID_SEED")+" "...), 0o600)
	if len(strings.Fields(string(seeds))) == 2 {
		t.Fail()
	}
}

func TestPaused(t *testing.T) {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	<-continued
}
`

func TestSoakSaysHowToRepeat(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, map[string]string{"sample/sample_test.go": seeded})
	c.env = []string{"RAPID_SEED=1"}
	out := c.expect(false, `round 3 of 5`, runner, "-soak=5", "-pause=10ms", "--", "-vet=off", "./sample")
	seeds := strings.Fields(read(t, c.dir+"/seeds"))
	if len(seeds) != 3 || seeds[0] == seeds[1] || seeds[1] == seeds[2] {
		t.Fatalf("seeds %v, want three that differ", seeds)
	}
	if want := "To repeat:\n  make soak SEED=" + seeds[2] + ` PAUSE=10ms PACKAGES=./sample RUN='^TestSeed\b'` + "\n"; !strings.HasSuffix(out, want) {
		t.Errorf("want %s at the end of:\n%s", want, out)
	}
	c.expect(true, `1 rounds of 1 packages passed`, runner, "-soak=1", "-seed="+seeds[2], "--", "-vet=off", `-run=^TestSeed\b`, "./sample")
	if got := strings.Fields(read(t, c.dir+"/seeds"))[3]; got != seeds[2] {
		t.Errorf("repeated with seed %s, want %s", got, seeds[2])
	}
}

func TestSoakSelectsTheChange(t *testing.T) {
	t.Parallel()
	const test = "\nimport \"testing\"\nfunc TestIt(*testing.T) {}\n"
	for name, tc := range map[string]struct {
		file string
		ok   bool
		want string
	}{
		"imported":  {"library/library.go", true, "what has changed: ./library ./user\n"},
		"test data": {"other/testdata/new.yaml", true, "what has changed: ./other\n"},
		"a page":    {"other/README.md", true, "No package has changed since HEAD, so all run"},
		"a system":  {"system/testdata/new.yaml", false, "make soak PACKAGES='./system'"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t, map[string]string{
				"library/library.go":    "package library\n",
				"user/user_test.go":     "package user\nimport _ \"" + module + "library\"" + test,
				"other/other_test.go":   "package other" + test,
				"system/system_test.go": "package system" + test,
			})
			c.env = []string{"GIT_CONFIG_GLOBAL=/dev/null"}
			c.expect(true, "", "sh", "-c", "git init && git add . && git -c user.name=test -c user.email=test@example.com commit -m all")
			c.write(tc.file, "package library // changed\n")
			c.expect(tc.ok, regexp.QuoteMeta(tc.want), runner, "-soak=1", "-since=HEAD", "--", "-vet=off", "./library", "./user", "./other")
		})
	}
}
