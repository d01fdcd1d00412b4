//go:build systems

package gitops

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// gitToken is the password of the repository.
const gitToken = "git-token-0815"

// fleet is a source with the repository that it follows.
type fleet struct {
	*e2e.System
	git      *gitserver.Server
	chat     *chat
	statuses *commitStatuses
}

// chat is a webhook that keeps the messages.
type chat struct {
	mu       sync.Mutex
	messages []source.SourceMessage
}

func (c *chat) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m source.SourceMessage
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.messages = append(c.messages, m)
}

// gets waits for a message about a cluster, or about the source itself if that is empty.
func (f *fleet) gets(clusterName string, state gitops.FollowState) {
	f.T.Helper()
	f.Until("a message that "+clusterName+" is "+string(state), func() bool {
		f.chat.mu.Lock()
		defer f.chat.mu.Unlock()
		return slices.ContainsFunc(f.chat.messages, func(m source.SourceMessage) bool { return m.Cluster == clusterName && m.State == state })
	})
}

// push commits files and returns the commit's id.
func (f *fleet) push(files map[string]string) string {
	f.T.Helper()
	id, err := f.git.Push(f.T.Context(), files)
	if err != nil {
		f.T.Fatal(err)
	}
	return id
}

func (f *fleet) found() gitops.SourceStatus {
	f.T.Helper()
	var out struct{ Status gitops.SourceStatus }
	r := f.Ichor(e2e.OK, nil, "source", "show", "fleet", "-o", "json")
	if err := json.Unmarshal([]byte(r.Stdout), &out); err != nil {
		f.T.Fatalf("%v: %s", err, r)
	}
	return out.Status
}

// follows waits until the source follows a commit and all clusters have a state.
func (f *fleet) follows(commit string, state gitops.FollowState, clusters ...string) {
	f.T.Helper()
	f.wait(strings.Join(clusters, ", ")+" "+string(state)+" at "+commit, func(s gitops.SourceStatus) bool {
		return s.Commit.ID == commit && !slices.ContainsFunc(clusters, func(name string) bool {
			return !slices.ContainsFunc(s.Clusters, func(c gitops.FollowedCluster) bool { return c.Name == name && c.State == state })
		})
	})
}

// wait waits until the status of the source is right.
func (f *fleet) wait(what string, ok func(gitops.SourceStatus) bool) {
	f.T.Helper()
	var s gitops.SourceStatus
	defer func() {
		if f.T.Failed() {
			f.T.Logf("the status is %+v", s)
		}
	}()
	f.Until(what, func() bool {
		s = f.found()
		return ok(s)
	})
}

// specFiles writes a spec and its documents as files of a repository.
func specFiles(t *testing.T, c cluster.Cluster) map[string]string {
	t.Helper()
	out := map[string]string{}
	c.Spec.Manifests = slices.Clone(c.Spec.Manifests) // the caller's keep their paths
	for _, s := range c.Sources() {
		if s.Source.File == "" {
			continue
		}
		body, err := os.ReadFile(s.Source.File)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(s.Source.File)
		out[path.Join("shared", name)] = string(body)
		s.Source.File = path.Join("..", "shared", name)
	}
	body, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	out["clusters/"+c.Metadata.Name+".yaml"] = string(body)
	return out
}

// gitSpec is a small cluster without worker nodes.
func (f *fleet) gitSpec(name string) cluster.Cluster {
	f.T.Helper()
	c := f.Spec(name)
	c.Spec.NodeGroups[0].Min, c.Spec.NodeGroups[0].Count = 0, new(0)
	return c
}

// TestGit lets two clusters follow one folder of a repository, which a real Git serves. The first is examples/platform.yaml.
func TestGit(t *testing.T) {
	t.Parallel()
	messages := &chat{}
	hook := httptest.NewServer(messages)
	t.Cleanup(hook.Close)
	s := e2e.Start(t, withCharts(map[string]string{"FLEET_TOKEN": gitToken, "FLEET_CHAT": hook.URL, "FLEET_STATUS_TOKEN": statusToken}))
	git, err := gitserver.Start(t.Context(), t.TempDir(), gitToken)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := git.Close(); err != nil {
			t.Error(err)
		}
	})
	statuses := &commitStatuses{git: git}
	api := httptest.NewServer(statuses)
	t.Cleanup(api.Close)
	f := &fleet{System: s, git: git, chat: messages, statuses: statuses}
	all := []string{"one", "two"}
	one, mirrors := platform(s, "one")
	specs := map[string]cluster.Cluster{"one": one, "two": f.gitSpec("two")}
	files := map[string]string{}
	for _, name := range all {
		for file, text := range specFiles(t, specs[name]) {
			files[file] = text
		}
	}
	first := f.push(files)
	allowed := []string{specs["one"].Spec.Cloud.Credentials}
	for _, k := range specs["one"].Spec.Secrets {
		allowed = append(allowed, k.From)
	}
	s.HoldCreation()
	s.Ichor(e2e.OK, []string{"Source fleet syncs from branch main"}, "source", "add", "fleet", "--repository", git.URL, "--folder", "clusters",
		"--login", "env:FLEET_TOKEN", "--webhook", "env:FLEET_CHAT", "--allow", strings.Join(allowed, ","), "--every", "1s",
		"--status-token", "env:FLEET_STATUS_TOKEN", "--status-api", api.URL+"/api/v3", "--allow-url", strings.Join(mirrors, ","))

	// The worker is killed while the clusters are created.
	f.follows(first, gitops.FollowApplying, all...)
	f.KillWorker()
	f.ClearFaults()
	f.StartWorker()
	f.follows(first, gitops.FollowApplied, all...)
	f.shows(first, "success", all...)
	machines := len(s.Account().Machines())
	if machines != 3 {
		promise.NoDuplicate.If(machines > 3).Errorf(t, "%d machines, want 3:\n%s", machines, s.Account())
	}
	deployed := wantDeployed(s, one)

	stack.Step(t, "one-bad-file", func(t *testing.T) { f.on(t).badFile(specs) })
	stack.Step(t, "rewritten-history", func(t *testing.T) { f.on(t).rewritten(first, all) })
	stack.Step(t, "git-away", func(t *testing.T) { f.on(t).gitAway(specs) })
	stack.Step(t, "killed-in-a-fetch", func(t *testing.T) { f.on(t).killedInFetch(specs["two"]) })
	stack.Step(t, "killed-at-statuses", func(t *testing.T) { f.on(t).killed(specs["two"]) })
	statuses.wantNonePending(t)
	wantReleases(s, "one", deployed)

	s.Ichor(e2e.OK, []string{"its clusters stay"}, "source", "remove", "fleet")
	s.Ichor(e2e.NotFound, []string{"no such source"}, "source", "show", "fleet")
	for _, name := range all {
		s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	}
	s.WantEmpty()
}

func (f *fleet) on(t *testing.T) *fleet {
	f.On(t)
	return f
}

// badFile changes two clusters, one of them to a spec that is not valid. The other one follows.
func (f *fleet) badFile(specs map[string]cluster.Cluster) {
	f.T.Helper()
	good := e2e.Copied(specs["one"])
	good.Spec.NodeGroups[0].Max += 2
	files := specFiles(f.T, good)
	files["clusters/two.yaml"] = "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: two}\nspec:\n  talos: {version: old}\n"
	commit := f.push(files)
	f.follows(commit, gitops.FollowApplied, "one")
	f.follows(commit, gitops.FollowInvalid, "two")
	f.Ichor(e2e.OK, []string{"spec.talos.version (line 5)"}, "source", "show", "fleet")
	f.gets("two", gitops.FollowInvalid)
	f.showsAll(commit, map[string]string{"ichor/one": "success", "ichor/two": "failure"})
	f.Ichor(e2e.OK, []string{"nothing was changed"}, "provision", "-f", f.Write(good))
	f.shows(f.push(specFiles(f.T, specs["two"])), "success", "two")
}

// rewritten returns the branch to its first commit, which is followed only after an approval.
func (f *fleet) rewritten(first string, all []string) {
	f.T.Helper()
	last := f.found().Commit.ID
	if _, err := f.git.Git(f.T.Context(), "reset", "--quiet", "--hard", first); err != nil {
		f.T.Fatal(err)
	}
	head := f.push(nil)
	f.wait("the new history is refused", func(s gitops.SourceStatus) bool { return s.Rewritten && s.Head == head })
	if s := f.found(); s.Commit.ID != last {
		f.T.Errorf("followed %s, want %s still", s.Commit.ID, last)
	}
	f.Ichor(e2e.OK, []string{"was rewritten", "ichor source resume fleet --commit " + head}, "source", "show", "fleet")
	f.Ichor(e2e.OK, nil, "source", "resume", "fleet", "--commit", head)
	f.follows(head, gitops.FollowApplied, all...)
	f.shows(head, "success", "one")
}

// gitAway pushes two commits while the server does not answer. Only the newest is applied. ICHOR_OUTAGE makes the outage
// longer; one of ten minutes is also told to the webhook.
func (f *fleet) gitAway(specs map[string]cluster.Cluster) {
	f.T.Helper()
	f.git.Away(true)
	f.wait("the source is away", func(s gitops.SourceStatus) bool { return s.Unreachable != "" })
	f.Ichor(e2e.OK, []string{"problem:", "503"}, "source", "show", "fleet")
	for _, more := range []int{3, 4} {
		c := e2e.Copied(specs["two"])
		c.Spec.NodeGroups[0].Max += more
		f.push(specFiles(f.T, c))
	}
	last, err := f.git.Git(f.T.Context(), "rev-parse", "HEAD")
	if err != nil {
		f.T.Fatal(err)
	}
	if text := os.Getenv("ICHOR_OUTAGE"); text != "" {
		outage, err := time.ParseDuration(text)
		if err != nil {
			f.T.Fatalf("ICHOR_OUTAGE: %v", err)
		}
		time.Sleep(outage)
		if outage >= 10*time.Minute {
			f.gets("", "unreachable")
		}
	}
	f.git.Away(false)
	f.follows(last, gitops.FollowApplied, "one", "two")
	f.shows(last, "success", "two")
	for _, c := range f.found().Clusters {
		if c.Name == "two" && c.Commit != last {
			f.T.Errorf("cluster two has commit %s, want the newest, %s", c.Commit, last)
		}
	}
}

// killedInFetch kills the worker while it reads a commit. The next worker applies only the one that came after it.
func (f *fleet) killedInFetch(c cluster.Cluster) {
	f.T.Helper()
	push := func(more int) string {
		changed := e2e.Copied(c)
		changed.Spec.NodeGroups[0].Max += more
		return f.push(specFiles(f.T, changed))
	}
	begun := f.git.Hold()
	unread := push(5)
	select {
	case <-begun:
	case <-time.After(stack.Patience):
		f.T.Fatalf("commit %s was not fetched", unread)
	}
	f.KillWorker()
	last := push(6)
	f.StartWorker()
	f.follows(last, gitops.FollowApplied, "one", "two")
	f.shows(last, "success", "two")
	f.showsAll(unread, map[string]string{})
}
