package initcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/starter/cli"
)

var kineFlags = []string{"kine-url", "kine-ca", "kine-image"}

// noCA is the answer for a database with a certificate of a public CA.
const noCA = "none"

func (s *setup) askDatastore(ctx context.Context) error {
	q := initQuestion{
		flag: "datastore", title: "Where does Kubernetes store its objects? This can never change", fallback: cluster.DefaultDatastore, optional: true,
		hint: "etcd, kine or sqlite",
		options: []initOption{
			{cluster.DefaultDatastore, "on the control planes"},
			{cluster.DatastoreKine, "in your PostgreSQL database"},
			{cluster.DatastoreSQLite, "on a single control plane, replicated to your S3 bucket; see " + cluster.DatastoreChoice},
		},
		accept: func(answer string) error {
			if s.spec.Datastore = strings.ToLower(answer); s.spec.Datastore != cluster.DefaultDatastore && !s.spec.RunsKine() {
				return errors.New("must be etcd, kine for PostgreSQL, or sqlite")
			}
			if n := s.spec.ControlPlane.Replicas; n > 1 && !s.spec.AddsControlPlanes() {
				return fmt.Errorf("allows only one control plane, not %d; choose another datastore, or --control-planes 1", n)
			}
			return nil
		},
	}
	given := slices.IndexFunc(kineFlags, s.flags.Changed)
	if given >= 0 {
		q.fallback = cluster.DatastoreKine
	}
	switch err := s.ask(ctx, q); {
	case err != nil:
		return err
	case s.spec.RunsKine():
		return s.askKine(ctx)
	case given >= 0:
		return cli.UsageError{Err: fmt.Errorf("--%s is not used with the datastore etcd", kineFlags[given])}
	}
	return nil
}

// askKine proposes no variable for the URL, since a common name may be set for the database of an application.
func (s *setup) askKine(ctx context.Context) error {
	const forms = "env:VARIABLE or file:/PATH"
	k, server := &s.spec.Kine, serverOf(s.spec)
	for _, q := range []initQuestion{{
		flag: "kine-url", title: "Where does the worker find the URL of the " + server + "? Enter a reference, not the URL:\n" + forms,
		hint: "a reference to the URL of the " + server + ", " + forms,
		accept: func(answer string) error {
			k.URL = answer
			return s.problemOf(cluster.KineURLField)
		},
	}, {
		flag: "kine-ca", title: "Where does the worker find the CA certificates of the " + server + "?\n" + forms + ", or " + noCA + " to trust public CAs",
		fallback: noCA, hint: forms + ", or " + noCA,
		accept: func(answer string) error {
			if k.CA = answer; answer == noCA {
				k.CA = ""
			}
			return s.problemOf(cluster.KineCAField)
		},
	}, {
		flag: "kine-image", title: "Image ichor-kine in your registry, with a tag or digest", hint: "an image such as registry.example.com/ichor/ichor-kine:v1",
		accept: func(answer string) error {
			k.Image = answer
			return s.problemOf("spec.kine.image")
		},
	}} {
		if err := s.ask(ctx, q); err != nil {
			return err
		}
	}
	return nil
}

func renderDatastore(spec cluster.Spec, line func(comment, format string, args ...any)) {
	if !spec.RunsKine() {
		return
	}
	where := "PostgreSQL"
	if spec.HasReplica() {
		where = "SQLite, replicated to a bucket"
	}
	line("objects are in "+where+"; this can never change", "  datastore: %s", spec.Datastore)
	line("", "  kine:")
	line("a reference, never the URL itself", "    url: %s", cli.YAMLScalar(spec.Kine.URL))
	if spec.Kine.CA != "" {
		line("", "    ca: %s", cli.YAMLScalar(spec.Kine.CA))
	}
	line("", "    image: %s", cli.YAMLScalar(spec.Kine.Image))
}

// addUncheckedDatabase says how to check a database, which only a worker can do.
func (p *poolSetup) addUncheckedDatabase(out *initResult) {
	if p.spec.RunsKine() {
		reason := "the " + serverOf(p.spec) + " was not checked; with a running worker, check it with: " + string(remedy.CheckSpec(p.file))
		out.Warnings = append(out.Warnings, plan.Refusal{Field: cluster.KineURLField, Reason: reason})
	}
}

// serverOf names what the URL of kine leads to.
func serverOf(spec cluster.Spec) string {
	if spec.HasReplica() {
		return "bucket"
	}
	return "database"
}
