package starter

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/s3"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

const (
	noMirror   = "the store has no mirror"
	unsavedKey = "the recovery key is not saved"
)

// atRisk is the store of an older release, with the cluster demo, and a bucket that it does not use yet.
type atRisk struct {
	t           *testing.T
	st          *store.Store
	bucket, key string
	away        *atomic.Bool
}

func newAtRisk(t *testing.T) atRisk {
	t.Helper()
	recorded(t, specNamed(t, "demo"))
	root := filepath.Join(t.TempDir(), "store")
	t.Setenv("ICHOR_STORE", "file://"+root)
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + root})
	key, keyErr := os.ReadFile(root + ".key")
	objects, s3Err := s3.New(s3.Options{Buckets: []string{"mirror"}})
	if err := errors.Join(err, keyErr, s3Err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() }) // nothing is buffered
	putRecord(t, st, specNamed(t, "demo"))
	r := atRisk{t: t, st: st, key: strings.TrimSpace(string(key)), away: new(atomic.Bool)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.away.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		objects.ServeHTTP(w, req)
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_PROFILE": "", "AWS_CA_BUNDLE": "", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL_S3": server.URL,
	} {
		t.Setenv(name, value)
	}
	r.bucket = "s3://mirror?region=eu-central-1"
	return r
}

// person reads a command's output, and types on a terminal what a command asks for.
func (r atRisk) person(answers string, reads ...string) advice.Person {
	return advice.Person{
		Sees: func() string {
			var out strings.Builder
			run(r.t.Context(), reads, strings.NewReader(""), &out, &out)
			return out.String()
		},
		Types: func(words []string) string {
			if words[len(words)-1] == remedy.URL {
				words[len(words)-1] = r.bucket
			}
			return onTerminal(r.t, answers, func(tty *os.File) {
				if code := run(r.t.Context(), words[1:], tty, tty, tty); code != report.ExitOK {
					r.t.Errorf("%s exits with %d", words, code)
				}
			})
		},
	}
}

// onTerminal runs something on a terminal on which lines are typed, and returns what it has shown.
func onTerminal(t *testing.T, typed string, run func(tty *os.File)) string {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = keyboard.Close() }() // nothing is buffered
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	err = errors.Join(err, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	tty, openErr := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|syscall.O_NOCTTY, 0)
	_, typeErr := io.WriteString(keyboard, typed+"\x04") // a further question gets the end of the input
	if err := errors.Join(err, openErr, typeErr); err != nil {
		t.Fatal(err)
	}
	shown := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(keyboard) // it ends with an error when the terminal is closed
		shown <- all
	}()
	run(tty)
	_ = tty.Close() // nothing is buffered
	return string(<-shown)
}

func TestStatusAndDoctorRemindOfTheMirrorAndTheKey(t *testing.T) {
	t.Run("done", func(t *testing.T) {
		r := newAtRisk(t)
		advice.Follow(t, r.person("", "status", "demo"), noMirror, remedy.SetMirror())
		advice.Follow(t, r.person("saved\n", "status", "demo"), unsavedKey, remedy.SaveKey())
		opstest.WantText(t, r.person("", "doctor").Sees(), "✔ loss of the machine", "is mirrored to "+r.bucket)

		r.away.Store(true)
		ichor(t, report.ExitUnavailable, "store", "mirror")
		if r.st.Mirror().Sync(t.Context()) == nil {
			t.Fatal("a worker's copy has succeeded")
		}
		for after, want := range map[time.Duration]int{0: 0, time.Hour: 1} {
			if got, err := clusterview.LossProblems(t.Context(), r.st, time.Now().Add(after-4*time.Minute)); err != nil || len(got) != want {
				t.Errorf("after %s: %v, %v", after, got, err)
			}
		}
		r.away.Store(false)
		advice.Follow(t, r.person("", "doctor"), "the last copy to the mirror has failed", remedy.SyncMirror())
	})
	t.Run("declined", func(t *testing.T) {
		r := newAtRisk(t)
		opstest.WantText(t, r.person("", "list").Sees(), noMirror, unsavedKey)
		advice.Follow(t, r.person("", "doctor"), noMirror, remedy.DeclineMirror())
		advice.Follow(t, r.person("", "doctor"), unsavedKey, remedy.ConfirmKey())
	})
}

func TestRecoveryKeyStaysOutOfLogs(t *testing.T) {
	r := newAtRisk(t)
	file := filepath.Join(t.TempDir(), "key")
	for _, c := range []struct {
		args string
		code int
	}{
		{"store key", report.ExitUsage},
		{"store key -o json", report.ExitUsage},
		{"store key --write " + file, report.ExitOK},
		{"store key --write " + file, report.ExitUsage},
		{"store mirror " + r.bucket, report.ExitOK},
		{"audit", report.ExitOK},
	} {
		if out, errOut := ichor(t, c.code, strings.Fields(c.args)...); strings.Contains(out+errOut, r.key) {
			t.Errorf("%s prints the key", c.args)
		}
	}
	if _, err := store.Open(t.Context(), store.Options{URL: r.bucket, Key: "file://" + file}); err != nil {
		t.Errorf("the written key: %v", err)
	}
	opstest.WantText(t, r.person("\n").Types([]string{"ichor", "store", "key"}), r.key)
	opstest.WantText(t, r.person("", "status", "demo").Sees(), unsavedKey) // nobody has said so
}

func TestCreationOnATerminalAsksForTheMirrorAndTheKey(t *testing.T) {
	r := newAtRisk(t)
	asks := func(typed string) string {
		return onTerminal(t, typed, func(tty *os.File) {
			a := cli.NewApp(cli.Systems{}, tty, tty, tty)
			a.Config.Store = os.Getenv("ICHOR_STORE")
			if err := cli.PrepareForLoss(t.Context(), a, r.st); err != nil {
				t.Error(err)
			}
		})
	}
	opstest.WantText(t, asks("\n\n"), "decide later", r.key)
	opstest.WantText(t, asks("file://"+t.TempDir()+"\n"+r.bucket+"\nsaved\n"), "is on the disk of the store", r.key)
	if left, err := clusterview.LossProblems(t.Context(), r.st, time.Now()); err != nil || len(left) > 0 || strings.Contains(asks(""), "later") {
		t.Errorf("problems %v, %v, or it asks again", left, err)
	}
}

func TestPlanOnAWSNamesABucket(t *testing.T) {
	r := newAtRisk(t)
	name, err := r.st.Mirror().Bucket(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const onAWS = `{apiVersion: ichor.dev/v1alpha1, kind: Cluster, metadata: {name: shop}, spec: {
  cloud: {provider: aws, zone: eu-central-1a}, talos: {version: v1.13.5}, kubernetes: {version: v1.36.3},
  network: {adminCIDRs: [203.0.113.7/32]}, controlPlane: {replicas: 1, flavor: m6i.large}}}`
	planOf := func(file string) (p plancmd.Plan, text string) {
		text, _ = ichor(t, report.ExitOK, "plan", "-f", file, "-o", "json")
		if err := json.Unmarshal([]byte(text), &p); err != nil {
			t.Fatal(err)
		}
		return p, text
	}
	shop := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(shop, []byte(onAWS), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, text := planOf(specNamed(t, "shop")); strings.Contains(text, name) {
		t.Errorf("the plan of another cloud has the bucket:\n%s", text)
	}
	p, text := planOf(shop)
	opstest.WantText(t, text, name)
	if err := errors.Join(p.OrderMirror(t.Context(), r.st), r.st.Mirror().Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, r.person("", "store", "mirror").Sees(), "is mirrored to s3://"+name+"?region=eu-central-1")
	if _, text := planOf(shop); strings.Contains(text, name) {
		t.Errorf("the next plan has the bucket again:\n%s", text)
	}
}
