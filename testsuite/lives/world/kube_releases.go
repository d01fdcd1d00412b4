package world

import (
	"bytes"
	"context"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// compare returns what an installation would do to a release, which is one of the objects.
func (s *kubeState) compare(r cluster.Release) live.ObjectChange {
	c := live.ReleaseChange(r.Name, r.Namespace, live.ChangeUnchanged)
	if has := s.objects[c.String()]; has == nil {
		c.Change = live.ChangeCreated
	} else if has["digest"] != r.Digest {
		c.Change = live.ChangeChanged
	}
	return c
}

func (k kubeAPI) CompareRelease(ctx context.Context, r cluster.Release) (out []live.ObjectChange, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		out = append(out, s.compare(r))
		return nil
	})
	return out, err
}

func (k kubeAPI) InstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, _ func(string)) ([]live.ObjectChange, error) {
	if o.DryRun || o.Prepare {
		return k.CompareRelease(ctx, r)
	}
	return nil, k.write(ctx, func(s *kubeState) error {
		s.objects[s.compare(r).String()] = map[string]string{"digest": r.Digest, "values": string(bytes.Join(r.Values, nil))}
		return nil
	})
}

func (k kubeAPI) UninstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, _ func(string)) (out []live.ObjectChange, err error) {
	err = k.write(ctx, func(s *kubeState) error {
		c := live.ReleaseChange(r.Name, r.Namespace, live.ChangeDeleted)
		if s.objects[c.String()] != nil {
			out = append(out, c)
		}
		if !o.DryRun {
			delete(s.objects, c.String())
		}
		return nil
	})
	return out, err
}

func (k kubeAPI) ReleaseManifest(ctx context.Context, _ cluster.Release) ([]byte, error) {
	return nil, k.Ready(ctx)
}

// Crashes marks values of an addon with which its pods never become ready.
const Crashes = "pods-crash"

// CrashAddon keeps the pods of one addon of a cluster from running, whatever its values are. An empty name ends that.
func (w *World) CrashAddon(clusterName, addon string) {
	w.change(func() { w.led(clusterName).state.crashing = addon })
}

func (k kubeAPI) AddonHealth(ctx context.Context, name string, _ []byte) (out []cluster.ObjectProblem, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		for object, has := range s.objects {
			if strings.HasSuffix(object, "/"+name) && has["digest"] != "" && (strings.Contains(has["values"], Crashes) || s.crashing == name) {
				out = []cluster.ObjectProblem{{Object: "Deployment " + name, Problem: "0 of 2 pods are available: CrashLoopBackOff"}}
			}
		}
		return nil
	})
	return out, err
}
