//go:build systems

package kine

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/superfly/ltx"

	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

func (d database) awaitRisks(want ...live.DatabaseRisk) {
	d.t.Helper()
	until(d.t, func() error {
		if got := d.state().Risks; !slices.Equal(got, want) {
			return fmt.Errorf("the risks are %v, want %v", got, want)
		}
		return nil
	})
}

func TestCommitsAreSynchronous(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shared)
	d.exec(`ALTER DATABASE ` + d.name + ` SET synchronous_commit = off`)
	d.awaitRisks(live.RiskAsyncCommit, live.RiskNoFsync)
	must(t, client.Claim(t.Context(), d.Database, demo))
	d.awaitRisks(live.RiskNoFsync) // also for older images

	d.exec(`ALTER ROLE ` + d.name + ` IN DATABASE ` + d.name + ` SET synchronous_commit = local`)
	d.awaitRisks(live.RiskAsyncCommit, live.RiskNoFsync)
	d.exec(`ALTER TABLE kine ADD CONSTRAINT synchronous CHECK (current_setting('synchronous_commit') = 'on') NOT VALID`)
	must(t, d.replace("by the worker", aNamespace))
	d.exec(`ALTER ROLE ` + d.name + ` IN DATABASE ` + d.name + ` SET synchronous_commit = off`)
	startPlane(t, d.Database).put(pods+"a", "a", 0)

	_, _, do := plan.DescribeRisk(d.Address(), live.RiskAsyncCommit)
	statement, _, _ := strings.Cut(strings.TrimPrefix(string(do), "as its user, run "), ";")
	d.exec(`SET ROLE ` + d.name + `; ` + statement)
	d.awaitRisks(live.RiskNoFsync)
}

func TestAnAsynchronousStandbyIsARisk(t *testing.T) {
	t.Parallel()
	s := postgres.Test(t, postgres.Options{Durable: true})
	d := newDatabase(t, s)
	d.awaitRisks()
	standby, err := s.Standby(t.Context(), t.TempDir())
	must(t, err)
	t.Cleanup(func() { must(t, standby.Stop()) })
	must(t, s.Set(t.Context(), "synchronous_standby_names", ""))
	d.awaitRisks(live.RiskAsyncStandby)
	must(t, s.Set(t.Context(), "synchronous_standby_names", "*"))
	d.awaitRisks()
}

func (b *bucket) wantRisks(generation int, want ...live.DatabaseRisk) {
	b.t.Helper()
	if got, err := b.Risks(b.t.Context(), generation); err != nil || !slices.Equal(got, want) {
		b.t.Errorf("the risks are %v, %v; want %v", got, err, want)
	}
}

// The answers are those of S3. The server's one bucket is shared, so it can have no rules.
func TestSQLiteExpiringBucketIsARisk(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	b.wantRisks(0)
	b.wantRisks(1)
	const enabled, week = "<Status>Enabled</Status>", "<Expiration><Days>7</Days></Expiration>"
	for rule, ends := range map[string]bool{
		enabled + week + "<Filter/>":                                                                     true,
		enabled + week + "<Prefix>" + b.prefix + "/</Prefix>":                                            true,
		enabled + "<Transition><StorageClass>GLACIER</StorageClass></Transition>":                        true,
		enabled + week + "<Filter><Prefix>logs/</Prefix></Filter>":                                       false,
		enabled + week + "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>":                      false,
		"<Status>Disabled</Status>" + week:                                                               false,
		enabled + "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>": false,
	} {
		b.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
			if !r.URL.Query().Has("lifecycle") {
				pass.ServeHTTP(w, r)
				return
			}
			_, _ = io.WriteString(w, "<LifecycleConfiguration><Rule>"+rule+"</Rule></LifecycleConfiguration>") // the client notices
		})
		if got, err := b.Risks(t.Context(), 1); err != nil || slices.Contains(got, live.RiskExpiry) != ends {
			t.Errorf("%s: %v, %v", rule, got, err)
		}
	}
	b.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) { // to a key that may not read the rules
		w.Header().Set("X-Amz-Expiration", `expiry-date="Sun, 23 Dec 2035 00:00:00 GMT", rule-id="all"`)
		pass.ServeHTTP(w, r)
	})
	b.wantRisks(0, live.RiskExpiry)
	b.wantRisks(1, live.RiskExpiry)
	if left := b.objects(b.prefix + "/probe"); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestSQLiteRefusedDeletionsDoNotFillTheDisk(t *testing.T) {
	t.Parallel()
	const transactions = 200
	b := newBucket(t)
	n := b.serving(1)
	n.gateway.Intercept(seaweedfs.NoDeletions)
	b.gateway.Intercept(seaweedfs.NoDeletions)
	b.wantRisks(1, live.RiskNoDeletions)
	revision := n.put(oneKey, "kept", 0)
	last := ltx.FormatFilename(transactions, transactions)
	for len(b.objects(b.folder(1)+"0000/"+last)) == 0 {
		revision = n.put(oneKey, "kept", revision)
		time.Sleep(time.Second / 8)
	}
	if files := len(n.transactions()); files > transactions*9/10 {
		t.Errorf("the disk has %d of %d transactions", files, transactions)
	}
	n.put(otherKey, "last", 0)
	must(t, b.Close(t.Context(), 1))
	b.awaitFinal(1)
	must(t, b.has(1, otherKey, "last"))
}

// A bucket that only pretends to delete is noticed, and its state is read without listing all that it has kept.
func TestSQLiteFilesPileUp(t *testing.T) {
	t.Parallel()
	const last = 5000
	b := newBucket(t)
	put := func(level string, from, to ltx.TXID) error {
		return s3.Put(t.Context(), b.folder(1)+level+ltx.FormatFilename(from, to), []byte("x"))
	}
	for id := ltx.TXID(2); id <= 1001; id++ {
		must(t, put("0000/", id, id))
	}
	b.wantRisks(1)
	must(t, errors.Join(put("0001/", 2, last-1), put("0000/", last-1, last-1), put("0000/", last, last)))
	b.wantRisks(1, live.RiskNoDeletions)
	var paged atomic.Bool
	b.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		paged.CompareAndSwap(false, r.URL.Query().Has("continuation-token"))
		pass.ServeHTTP(w, r)
	})
	if got := b.state(1).Position; got != last || paged.Load() {
		t.Errorf("the position is %d; a second page was read: %t", got, paged.Load())
	}
}
