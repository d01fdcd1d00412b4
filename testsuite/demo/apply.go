package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// apply creates a cluster from a file, and edits the file many times. Each edit is planned, and the plan is applied,
// while a workload with a disruption budget is watched. It reports violations, and machines that no plan has announced.
// It stops everything in the end.
func (d demo) apply(ctx context.Context) error {
	return d.alone(ctx, func(sys *system) error {
		file := d.path("demo.yaml")
		if err := d.firstFile(file); err != nil {
			return err
		}
		if err := d.create(ctx, sys, "apply", "-f", file, "--yes"); err != nil {
			return err
		}
		if err := d.refused(ctx, sys); err != nil {
			return err
		}
		config, api, err := d.api()
		if err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, upgradeTimeout)
		defer cancel()
		return d.editAll(limited, sys, config, api, file)
	})
}

// editAll makes all edits, and checks what they have done.
func (d demo) editAll(ctx context.Context, sys *system, config *rest.Config, api kubernetes.Interface, file string) error {
	if err := d.guarded(ctx, api); err != nil {
		return err
	}
	w, err := newWatch(ctx, config)
	if err != nil {
		return err
	}
	defer w.close()
	if err := w.undisturbed(ctx); err != nil {
		return err
	}
	fmt.Printf("\n%d pods run under a budget that demands %d. Now the file changes.\n", podsBefore, podsAtLeast)
	if err := quorum.Reset(ctx, sys.value("CLOUDSCALE_API_URL")); err != nil {
		return err
	}
	started := time.Now()
	var done []outcome
	for i, e := range edits(d.cloud) {
		o, err := d.editOnce(ctx, sys, w, file, i+1, e)
		if err != nil {
			return errors.Join(fmt.Errorf("edit %d, %s", i+1, e.what), err)
		}
		done = append(done, o)
	}
	took := time.Since(started)
	if err := w.end(ctx); err != nil {
		return err
	}
	return d.checkEdits(ctx, sys, w, done, took)
}

// undisturbed waits until the workload runs in full.
func (w *watch) undisturbed(ctx context.Context) error {
	return w.until(ctx, "all pods are available", func(s seen) bool { return s.ready == podsBefore })
}

// editOnce changes the file, has the change planned, and applies the plan.
func (d demo) editOnce(ctx context.Context, sys *system, w *watch, file string, number int, e edit) (outcome, error) {
	o := outcome{what: e.what}
	diff, err := e.save(file)
	if err != nil {
		return o, err
	}
	fmt.Printf("\nEdit %d: %s\n\n%s\n", number, e.what, diff)
	reviewed := d.path("plan.json")
	flags := append([]string{"-f", file, "--strategy", filepath.Join("examples", "upgrade", "demo-strategy.yaml")}, e.flags...)
	raw, err := d.output(ctx, sys, append([]string{"plan", "-o", "json"}, flags...)...)
	if err == nil {
		err = os.WriteFile(reviewed, raw, 0o600)
	}
	if err == nil {
		o.planned, err = plannedMachines(raw)
	}
	if err != nil {
		return o, err
	}
	before, err := stack.FetchBirths(ctx, sys.Cloud, "demo-")
	if err != nil {
		return o, err
	}
	w.begin()
	started := time.Now()
	if err := d.plain(ctx, sys, append([]string{"apply", "--plan", reviewed}, flags...)...); err != nil {
		return o, err
	}
	o.took = time.Since(started)
	if err := w.undisturbed(ctx); err != nil {
		return o, err
	}
	o.measured(w)
	after, err := stack.FetchBirths(ctx, sys.Cloud, "demo-")
	if err != nil {
		return o, err
	}
	o.machines = machines{after.Created - before.Created, after.Deleted - before.Deleted}
	for _, from := range []string{office, newOffice} {
		n, err := d.answers(ctx, sys, from)
		if err != nil {
			return o, err
		}
		o.answers = append(o.answers, n)
	}
	return o, nil
}

// machines are how many were made and deleted.
type machines struct{ made, deleted int }

// plannedMachines reads from the output of ichor plan how many machines it makes and deletes.
func plannedMachines(raw []byte) (m machines, err error) {
	var p struct{ Changes []plan.FieldChange }
	if err := json.Unmarshal(raw, &p); err != nil {
		return m, err
	}
	for _, c := range p.Changes {
		if c.Machines == nil {
			continue
		}
		if c.Effect == plan.EffectCreate || c.Effect == plan.EffectReplace {
			m.made += *c.Machines
		}
		if c.Effect == plan.EffectDelete || c.Effect == plan.EffectReplace {
			m.deleted += *c.Machines
		}
	}
	return m, nil
}

// answers counts the nodes whose machine API answers an address.
func (d demo) answers(ctx context.Context, sys *system, from string) (n int, err error) {
	raw, err := d.output(ctx, sys, "status", "demo", "-o", "json")
	if err != nil {
		return 0, err
	}
	var st struct{ Groups []api.GroupStatus }
	if err := json.Unmarshal(raw, &st); err != nil {
		return 0, err
	}
	for _, g := range st.Groups {
		for _, m := range g.Members {
			if stack.Knock(ctx, from, "https://"+m.Address+":50000") == nil {
				n++
			}
		}
	}
	return n, nil
}
