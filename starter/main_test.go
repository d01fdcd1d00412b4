package starter

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/proc"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"ichor": func() {
		os.Exit(run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}})
}

// TestScripts runs the commands that need no Temporal, each script in its own folder and with an empty environment.
func TestScripts(t *testing.T) {
	examples, err := filepath.Abs("../examples")
	if err != nil {
		t.Fatal(err)
	}
	refusing := proc.Refusing(t)
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script",
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("XDG_CONFIG_HOME", env.Getenv("WORK")+"/config")
			env.Setenv("ICHOR_STORE", "file://"+env.WorkDir+"/store")
			env.Setenv("TEMPORAL_ADDRESS", refusing)
			env.Setenv("EXAMPLES", examples)
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){"exits": exits, "record": recordFailure},
	})
}

// exits runs ichor and checks its exit code: exits CODE ARGS...
func exits(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) < 1 {
		ts.Fatalf("usage: exits CODE ARGS...")
	}
	err := ts.Exec("sh",
		append([]string{"-c", `code=$1; shift; ichor "$@"; got=$?; [ $got = $code ] || { echo "exit code $got, want $code" >&2; exit 1; }`, "sh"}, args...)...)
	if err != nil {
		ts.Fatalf("%v", err)
	}
}

// quietApp returns an app without settings that prints nothing.
func quietApp() *cli.App { return cli.NewApp(cli.Systems{}, nil, io.Discard, io.Discard) }

// appWithStore returns a quietApp with the store of the test.
func appWithStore() *cli.App {
	a := quietApp()
	a.Config.Store = os.Getenv("ICHOR_STORE")
	return a
}
