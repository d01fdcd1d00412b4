package lives

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// agedConfigs make bundles whose CAs, which are valid for ten years, expire in three weeks.
type agedConfigs struct{ activities.MachineConfigs }

func (agedConfigs) NewBundle(contract string) (secrets.Value, error) {
	return pki.NewBundle(contract, time.Now().Add(-(3650-21)*24*time.Hour))
}

// answersYes is a person who confirms what a command asks.
func answersYes(p advice.Person) advice.Person {
	types := p.Types
	p.Types = func(words []string) string { return types(append(words, "--yes")) }
	return p
}

func TestExpiringAuthorityIsRotated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.worker.Kill()
		l.configs = agedConfigs{l.world.Configs()}
		l.startWorker()
		l.deliver(file{planes: 1, max: 3})
		l.await("the cluster is ready", func() bool { return l.steady })
		l.disturb()
		p := answersYes(l.person("upgrade", demo, "--talos", talosVersions[1], "--single-control-plane", "--dry-run"))
		advice.Follow(t, p, "the Talos CA expires", remedy.RotateAuthority(demo, "talos-ca"))
	})
}

// TestAdviceAfterLosses loses the only control plane, which the cloud still reports as running, and then moves to another Temporal.
func TestAdviceAfterLosses(t *testing.T) {
	withMade(t, "until the volumes are deleted", func(l *life) {
		l.ichor("backup", demo)
		var all []cluster.StoredBackup
		l.must(json.Unmarshal([]byte(l.run("backups", demo, "-o", "json").out), &all))
		key := all[len(all)-1].Key
		l.dies(l.machines(planes)[0].Name, l.world.Kill)
		l.floor[planes] = 0
		advice.Follow(l.t, answersYes(l.person("restore", demo, "--snapshot", key, "--yes")), "confirm the loss", remedy.ConfirmLoss(demo, key))
		clear(l.dead)

		l.addInstallation()
		advice.Follow(l.t, answersYes(l.person("apply", "-f", "-", "--yes")), "another Temporal namespace", remedy.TakeOver(demo))

		clear(l.floor)
		advice.Follow(l.t, answersYes(l.person("delete", demo, "--yes")), "to delete it, run", remedy.DeleteVolumes(demo))
		l.leaves("kept")
	})
}
