package local

import "testing"

func TestSpecsReadOnlyAllowedFiles(t *testing.T) {
	uses := func(references ...string) (n Needs) {
		n.Add("", references)
		return n
	}
	before := uses("file:/home/a/token", "cloud:file:/home/a/clouds.yaml", "file:///backups", "file:/home,a")
	var c Config
	want := func(what, files string) {
		t.Helper()
		if got := c.workerEnv()[secretFilesVariable]; got != files {
			t.Errorf("%s: the worker allows %q, want %q", what, got, files)
		}
	}
	want("an earlier release's configuration, before ichor up", "")
	c.LimitFiles(before, false)
	want("after it", "/etc/ichor,/home/a/clouds.yaml,/home/a/token")
	c.LimitFiles(Needs{Partial: true}, false)
	want("an unreadable store", "/etc/ichor,/home/a/clouds.yaml,/home/a/token")
	c.LimitFiles(uses("file:/home/a/token", "file:/home/a/.ssh/key"), false)
	want("one is no longer used, and a later spec names another", "/etc/ichor,/home/a/token")
	c.Env = Env{secretFilesVariable: "/srv"}
	c.LimitFiles(uses("file:/home/a/mirrored"), true)
	want("a setting, and another installation's store", "/srv,/home/a/mirrored,/home/a/token")

	c = Config{Env: Env{secretEnvVariable: "TOKEN"}}
	c.LimitFiles(before, false)
	want("a limit that allows no file", "")
}
