package starter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
)

var kineFlags = []string{"kine-url", "kine-ca", "kine-image"}

// noCA is the answer for a database with a certificate of a public CA.
const noCA = "none"

func (s *setup) askDatastore(ctx context.Context) error {
	q := initQuestion{
		flag: "datastore", title: "Where does Kubernetes store its objects? This can never change", fallback: cluster.DefaultDatastore, optional: true,
		hint: "etcd or kine",
		options: []initOption{
			{cluster.DefaultDatastore, "on the control planes"},
			{cluster.DatastoreKine, "in your PostgreSQL database; see " + cluster.DatastoreGuide},
		},
		accept: func(answer string) error {
			if s.spec.Datastore = strings.ToLower(answer); s.spec.Datastore != cluster.DefaultDatastore && !s.spec.UsesKine() {
				return errors.New("must be etcd, or kine for PostgreSQL")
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
	case s.spec.UsesKine():
		return s.askKine(ctx)
	case given >= 0:
		return usageError{fmt.Errorf("--%s is not used with the datastore etcd", kineFlags[given])}
	}
	return nil
}

// askKine proposes no variable for the URL, since a common name may be set for the database of an application.
func (s *setup) askKine(ctx context.Context) error {
	const forms = "env:VARIABLE or file:/PATH"
	k := &s.spec.Kine
	for _, q := range []initQuestion{{
		flag: "kine-url", title: "Where does the worker find the URL of the database? Enter a reference, not the URL:\n" + forms,
		hint: "a reference to the URL of the database, " + forms,
		accept: func(answer string) error {
			k.URL = answer
			return s.problemOf(cluster.KineURLField)
		},
	}, {
		flag: "kine-ca", title: "Where does the worker find the CA certificates of the database?\n" + forms + ", or " + noCA + " to trust public CAs",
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
	if !spec.UsesKine() {
		return
	}
	line("objects are in PostgreSQL; this can never change", "  datastore: %s", spec.Datastore)
	line("", "  kine:")
	line("a reference, never the URL itself", "    url: %s", yamlScalar(spec.Kine.URL))
	if spec.Kine.CA != "" {
		line("", "    ca: %s", yamlScalar(spec.Kine.CA))
	}
	line("", "    image: %s", yamlScalar(spec.Kine.Image))
}

// addUncheckedDatabase says how to check a database, which only a worker can do.
func (p *poolSetup) addUncheckedDatabase(out *initResult) {
	if p.spec.UsesKine() {
		reason := "the database was not checked; with a running worker, check it with: " + string(remedy.CheckSpec(p.file))
		out.Warnings = append(out.Warnings, plan.Refusal{Field: cluster.KineURLField, Reason: reason})
	}
}
