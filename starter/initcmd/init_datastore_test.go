package initcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestInitAsksForTheDatabaseOfKine(t *testing.T) {
	r := initTrial{edit: func(in api.CheckAccountInput, out *api.CheckAccountResult) error {
		if in.Spec.Kine.URL == "env:KINE_URL" {
			out.Lacks = []cloud.AccountProblem{{Field: cluster.KineURLField, Problem: "the variable is not set"}}
		}
		return nil
	}}
	answers := []string{
		clitest.TypedURL, "2", "", clitest.TypedURL, "env:" + clitest.TypedURL, "env:KINE_URL", "file:ca.pem", "file:/ca.pem", "ichor-kine", "ichor-kine:v1",
	}
	result, err := r.try(t, strings.NewReader(clitest.AnswersForEtcd+strings.Join(answers, "\n")+"\n"), "")
	if result.print(&r.screen); err != nil || !result.Refused || strings.Contains(r.screen.String()+fmt.Sprint(r.asked, r.answers), "canary") {
		t.Fatalf("%v: the database is not checked, or its URL is repeated:\n%s", err, &r.screen)
	}
	opstest.WantText(t, r.screen.String(), "datastore [etcd]", "✘ must be etcd, kine", "✘ enter a reference", "✘ is not a reference", "✘ has a URL in place",
		"✘ must have an absolute path", "with a tag or digest", "spec.kine.url: the variable is not set")
	text := writtenSpec(t)
	opstest.WantText(t, text, "  datastore: kine #", `    url: "env:KINE_URL" #`, `    ca: "file:/ca.pem"`, `    image: "ichor-kine:v1"`)

	var again initTrial
	if _, err := again.try(t, nil, strings.Join(r.answers, " ")); err != nil || writtenSpec(t) != text {
		t.Errorf("the flags %v give another file: %v", r.answers, err)
	}
}

func TestInitTakesEtcdForAnswersThatEndBeforeTheDatastore(t *testing.T) {
	for rest, writes := range map[string]bool{"": true, "\n": true, "kine": false, "kein\n": false, "kine\n": false} {
		var r initTrial
		switch _, err := r.try(t, strings.NewReader(clitest.AnswersForEtcd+rest), ""); {
		case (err == nil) != writes:
			t.Errorf("after %q: %v", rest, err)
		case !writes:
			clitest.WantFolder(t)
		case strings.Contains(writtenSpec(t), "datastore"):
			t.Errorf("after %q the spec names a datastore", rest)
		}
	}
}

func TestInitOffersKineOnEveryProvider(t *testing.T) {
	var r initTrial
	if _, err := r.try(t, nil, "--cloud aws --region eu-west-1"+clitest.WithKine); err != nil || strings.Contains(writtenSpec(t), " ca:") {
		t.Fatalf("it fails, or names a CA: %v", err)
	}
	opstest.WantText(t, writtenSpec(t), "datastore: kine")

	p := tryPool(t, clitest.NewRack(1), nil, "--cloud machines --machines 192.168.1.11"+clitest.WithKine)
	spec, _ := p.files(t)
	opstest.WantText(t, spec+fmt.Sprint(p.result.Warnings), "datastore: kine", "the database was not checked", "ichor doctor -f shop.yaml")
}

func TestInitGivesSQLiteOneControlPlane(t *testing.T) {
	p := tryPool(t, clitest.NewRack(3), nil,
		"--cloud machines --machines 192.168.1.11,192.168.1.12,192.168.1.13 --vip 192.168.1.10 --datastore sqlite"+clitest.WithKine)
	spec, _ := p.files(t)
	opstest.WantText(t, spec+fmt.Sprint(p.result.Warnings), "datastore: sqlite", "replicas: 1", "the bucket was not checked")
}

func TestInitRefusesBadFlagsOfKine(t *testing.T) {
	for flags, want := range map[string]string{
		"--datastore " + clitest.TypedURL:                   "--datastore: must be etcd, kine",
		"--datastore sqlite --control-planes 3":             "allows only one control plane",
		"--datastore kine":                                  "--kine-url needs a value",
		"--kine-url env:URL":                                "--kine-image needs a value",
		"--kine-url " + clitest.TypedURL:                    "--kine-url: is not a reference",
		"--datastore etcd" + clitest.WithKine:               "--kine-url is not used with the datastore etcd",
		clitest.WithKine + " --kine-ca " + clitest.TypedURL: "--kine-ca: is not a reference",
	} {
		var r initTrial
		if _, err := r.try(t, nil, "--cloud cloudscale "+flags); cli.ExitCode(err) != report.ExitUsage || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: got %v, want a usage error with %q", flags, err, want)
		}
		clitest.WantFolder(t)
	}
}
