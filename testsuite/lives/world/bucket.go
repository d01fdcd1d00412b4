package world

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// closeTime is how long a control plane needs at most to find its generation closed.
const closeTime = 10 * time.Second

// Bucket has the replicas of SQLite databases. Its methods are what its administrator does.
type Bucket struct {
	w      *World
	secret string
	away   bool
	risks  []live.DatabaseRisk
	// generations are by their addresses, and kept has those of clusters.
	generations map[string]*generation
	kept        map[string]bool
}

type generation struct {
	cluster.ReplicaState
	// state is nil once it is deleted. It is file, the database of user, while that machine uploads.
	state, file *kubeState
	user        *machine
	closedAt    time.Time
}

// BucketURL returns the URL of a prefix in the only bucket.
func BucketURL(secret, prefix string) string {
	return "s3://key:" + secret + "@replicas/" + prefix + "?region=eu-central-1"
}

// Bucket returns the only one.
func (w *World) Bucket() *Bucket { return w.bucket }

// SetRisks changes its rules.
func (b *Bucket) SetRisks(risks ...live.DatabaseRisk) { b.w.change(func() { b.risks = risks }) }

// SetSecret replaces the one that it accepts.
func (b *Bucket) SetSecret(secret string) { b.w.change(func() { b.secret = secret }) }

// SetAway stops or starts the server.
func (b *Bucket) SetAway(away bool) { b.w.change(func() { b.away = away }) }

// Erase deletes the files of all generations.
func (b *Bucket) Erase() {
	b.w.change(func() {
		for _, g := range b.generations {
			g.state, g.Position, g.Written = nil, 0, time.Time{}
		}
	})
}

// Delete deletes the folders of the generations with a number.
func (b *Bucket) Delete(number int) {
	b.w.change(func() {
		maps.DeleteFunc(b.generations, func(_ string, g *generation) bool { return g.Generation == number })
	})
}

// Generations counts those that it has, and those of them that a control plane has used and that are not closed.
func (b *Bucket) Generations() (all, open int) {
	b.w.change(func() {
		for _, g := range b.generations {
			if all++; g.user != nil && !g.Closed {
				open++
			}
		}
	})
	return all, open
}

// PutObject creates an object that no spec has, as a client of the Kubernetes API does, and reports whether that has answered.
func (w *World) PutObject(of cluster.Ref, name string) (confirmed bool) {
	w.change(func() {
		for _, m := range w.apiServers(of) {
			m.etcd.state.objects[name], confirmed = map[string]string{}, true
		}
	})
	return confirmed
}

// connect fails as internal/clients/replica does.
func (b *Bucket) connect(db secrets.Database) error {
	u, err := url.Parse(db.URL.RevealString())
	if err != nil || b.away {
		return fault.New(fault.Unavailable, "", "the bucket %s does not answer: connection refused", db.Address())
	}
	if secret, _ := u.User.Password(); secret != b.secret {
		return fault.New(fault.Invalid, "", "the bucket %s refuses to list (SignatureDoesNotMatch); correct the secret in the URL", db.Address())
	}
	return nil
}

// generationOf returns the one that the pod of a machine runs with, if any, and whether that reaches the bucket.
func (b *Bucket) generationOf(m *machine) (g *generation, reaches bool) {
	if m == nil || m.gone || m.services == nil || m.services.kine == nil || strings.HasSuffix(m.services.kine.Image, MissingTag) {
		return nil, false
	}
	k := m.services.kine
	address, reaches := fmt.Sprintf("%s/%s/%d", k.Database.Address(), k.ClusterUID, k.Generation), !m.storage.noDatabase && b.connect(k.Database) == nil
	for _, former := range b.generations { // with another URL, it uploads its file there
		if former.user == m && former.Generation == k.Generation && !former.Final && b.generations[address] == nil {
			b.generations[address] = &generation{ReplicaState: cluster.ReplicaState{Address: address, Generation: k.Generation}, file: former.file, user: m}
			former.user, former.state = nil, former.file.clone()
		}
	}
	return b.generations[address], reaches
}

// fileOf returns the database that a control plane serves to its API server; nil for none.
func (b *Bucket) fileOf(m *machine) *kubeState {
	g, reaches := b.generationOf(m)
	switch {
	case g == nil || g.Final:
		return nil
	case g.user == m:
		return g.file
	case !reaches || g.Closed || g.state == nil:
		return nil
	case g.user != nil:
		if other, _ := b.generationOf(g.user); other == g {
			b.w.violate(m, "writes to the replica %s, as %s does", g.Address, g.user.Name)
		}
		g.Restored = time.Now().UTC()
	}
	g.user, g.file, g.Position = m, g.state, g.Position+1
	return g.file
}

// replicate lets each generation follow its control plane, or keep what it had when it lost that.
func (b *Bucket) replicate() {
	for _, g := range b.generations {
		if g.user == nil || g.Final {
			continue
		}
		switch uses, reaches := b.generationOf(g.user); {
		case uses == g && reaches:
			g.state, g.Written, g.Position = g.file, time.Now().UTC(), max(g.Position, 2+uint64(len(g.file.objects))) // it grows with the writes
			g.Final = g.Closed && time.Since(g.closedAt) >= closeTime
		case g.state == g.file:
			g.state, g.Written = g.file.clone(), time.Now().UTC()
		}
	}
}
