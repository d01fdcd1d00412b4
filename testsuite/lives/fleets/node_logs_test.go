package fleets

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/starter"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/lives"
)

const hostileLine = "<img src=x onerror=alert(1)> \x1b[2J\x1b]0;title\x07 \u202egnp.exe"

// Each log has the whole bundle of the cluster, and one of 1 GB comes before it.
func TestLogsHaveNoSecretsAndStayText(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		t := l.T
		var planted canary.Set
		login, password := planted.Plant("a login of a registry"), planted.Plant("a password")
		var before atomic.Int64
		l.Logs = func(_, service string, bundle secrets.Value, to io.Writer) (err error) {
			piece := bytes.Repeat([]byte(strings.Repeat("x", 127)+"\n"), 8<<10)
			for n := before.Load(); n > 0 && err == nil; n -= int64(len(piece)) {
				_, err = to.Write(piece)
			}
			if service == "cri" {
				_, _ = fmt.Fprintln(to, "config", login)
			}
			_, err = fmt.Fprintf(to, "%s\npull https://me:%s@registry.example.com/x\n%s\n", bundle.Reveal(), password, hostileLine)
			return err
		}
		m, node := newTeam(l, "clusters: [demo]"), l.Names(lives.Workers)[0]
		m.Grant("{users: [olga@example.com], role: operator}", "{groups: [platform], role: admin}", "{groups: [dev], role: viewer}")
		page, olga, archive := "/clusters/demo/nodes/"+node, logIn(m.Laptop("olga", false)), filepath.Join(t.TempDir(), "support.zip")
		m.opens(m.vera, page, "v1.13.5", `id="service-kubelet"`, "Logs need the role operator.")
		m.wantPage(m.vera.Get(page+"?log=kubelet"), http.StatusForbidden, "lacks the role")
		m.wantPage(m.olga.Get(page+"?log=cri"), http.StatusForbidden, "lacks the role")
		m.wantPage(m.olga.Get(page+"x"), http.StatusNotFound, "no such node")
		m.opens(m.root, page+"?log=cri", login)
		types(olga, 0, "logs demo "+node, "kubelet  Running  ok", "Ready")
		types(olga, lives.ExitNotFound, "logs demo 10.0.0.1 kubelet", "no such node")
		types(olga, 0, "support demo --out "+archive, "with 3 nodes")
		types(olga, 2, "support demo --out "+archive, "file exists")

		shown := m.opens(m.olga, page+"?log=kubelet", "&lt;img src=x onerror=alert(1)&gt;")
		texts := map[string]string{"the page": html.UnescapeString(shown), "the terminal": types(olga, 0, "logs demo "+node+" kubelet", "<img src=x").Out}
		m.wantTrail(access.AllLogs, "olga refused", "root done")
		types(olga, 0, "audit --action logs --outcome done", "olga@example.com", "node "+node+", log kubelet")
		files, err := zip.OpenReader(archive)
		l.Must(err)
		defer func() { l.Must(files.Close()) }()
		for _, f := range files.File {
			r, err := f.Open()
			l.Must(err)
			text, err := io.ReadAll(r)
			l.Must(err)
			texts[f.Name] = string(text)
		}
		if len(files.File) != 3+2*3 || !strings.Contains(texts["nodes/"+node+"/kubelet.log"], "registry.example.com") {
			t.Errorf("the archive has %d files, or lacks a log: %s", len(files.File), texts["README.txt"])
		}
		set := m.secrets()
		for where, text := range texts {
			if err := canary.Error(append(set.Scan(where, []byte(text)), planted.Scan(where, []byte(text))...)); err != nil {
				t.Error(err)
			}
			if strings.ContainsAny(text, "\x1b\x07\u202e") {
				t.Errorf("%s has a control character", where)
			}
		}

		var was, is runtime.MemStats
		before.Store(1 << 30)
		runtime.ReadMemStats(&was)
		types(olga, 0, "logs demo "+node+" kubelet --tail 1000", "<img src=x")
		runtime.ReadMemStats(&is)
		if allocated := (is.TotalAlloc - was.TotalAlloc) >> 20; allocated > 64 {
			t.Errorf("a log of 1 GB takes %d MiB", allocated)
		}
	})
}

func TestFollowALogAcrossAReboot(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		t := l.T
		var booted atomic.Int64
		booted.Store(time.Now().Unix())
		logs := func(_, _ string, _ secrets.Value, to io.Writer) (err error) {
			for at := booted.Load(); at <= time.Now().Unix() && err == nil; at++ {
				_, err = fmt.Fprintln(to, at)
			}
			return err
		}
		node, store := l.Names(lives.Workers)[0], l.World.StoreOptions()
		ctx, stop := context.WithCancel(t.Context())
		var out, errOut lives.Screen
		code := make(chan int)
		go func() {
			code <- starter.Systems{Temporal: []grpc.DialOption{l.Temporal.DialOption()}, Inspect: l.World.Inspect(logs)}.Run(ctx, []string{
				"--store", store.URL, "--store-key", store.Key, "--address", "127.0.0.1:1", "--namespace", "default", "logs", lives.Demo, node, "kubelet", "-f",
			}, strings.NewReader(""), &out, &errOut)
		}()
		time.Sleep(time.Minute)
		l.World.Kill(node)
		time.Sleep(20 * time.Second)
		booted.Store(time.Now().Unix())
		l.World.Crash(node)
		time.Sleep(3 * time.Minute)
		stop()
		exit, gaps, last := <-code, 0, 0
		for line := range strings.Lines(out.String()) {
			var at int
			if _, err := fmt.Sscan(line, &at); err != nil || at <= last {
				t.Fatalf("the line %q follows %d", line, last)
			}
			gaps, last = gaps+lives.When(last > 0 && at > last+1, 1), at
		}
		told := errOut.String()
		if exit != 0 || gaps != 1 || int64(last) < time.Now().Unix()-5 ||
			strings.Count(told, "Waiting for") != 1 || strings.Count(told, "may be missing") != 1 {
			t.Errorf("exit code %d, %d gaps, the last line %d:\n%s", exit, gaps, last, told)
		}
	})
}
