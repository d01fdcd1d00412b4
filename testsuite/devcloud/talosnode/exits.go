package talosnode

import (
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// fates are what becomes of the components with a config and a fault.
type fates struct {
	config    *nodeConfig
	fault     components.Exit
	of        map[string]components.Fate
	elections map[string]live.Election
	// etcdConfig is the first config of this boot. Talos does not restart etcd for a later one.
	etcdConfig *nodeConfig
	etcd       components.Fate
}

func (svc *kubernetesService) fate(config *nodeConfig, component string) components.Fate {
	f := &svc.fates
	if fault := svc.s.node.Faults().Exit; f.config != config || f.fault != fault {
		if f.etcdConfig == nil {
			f.etcdConfig = config
		}

		f.config, f.fault, f.elections = config, fault, talos.Elections(config.provider)
		f.of = components.Fates(config.provider, config.raw, svc.s.slot.version, fault)
		f.etcd = components.Fates(f.etcdConfig.provider, f.etcdConfig.raw, svc.s.slot.version, fault)[components.Etcd]
	}

	if component == components.Etcd {
		return f.etcd
	}

	return f.of[component]
}

// reconcileExits finds the static pods that are down, and lets the others take part in their elections while they reach the API.
func (svc *kubernetesService) reconcileExits(config *nodeConfig) {
	svc.s.mu.Lock()
	kube := svc.state
	svc.s.mu.Unlock()

	for _, id := range []string{k8s.APIServerID, k8s.ControllerManagerID, k8s.SchedulerID} {
		c, runs := kube.components[id]
		fate := svc.fate(config, id)
		election, elects := svc.fates.elections[id]
		down := fate == components.ExitsAtStart || fate == components.ExitsAsLeader && !elects

		var campaign guest.Campaign
		if runs && elects && !down && !c.pulling && kube.quorum && svc.apiServerUp() {
			campaign = guest.Campaign{
				Namespace: election.Lease.Namespace, Lease: election.Lease.Name, Version: c.version + " " + c.secrets, ExitsAsLeader: fate != components.Runs,
			}
		}

		if kube.control != nil && kube.control.Campaign(id, campaign) {
			down = true
		}

		if runs && c.down != down {
			c.down = down
			svc.setComponent(id, c)
		}
	}
}

// exits keeps etcd down if it exits whenever it is started.
func (e *etcdService) exits(config *nodeConfig) bool {
	if e.s.kube.fate(config, components.Etcd) == components.Runs {
		return false
	}

	if !e.member().empty() {
		e.stop()
	}

	e.setFailure("Error running Containerd(etcd), going to restart forever: task \"etcd\" failed: exit code 1")

	return true
}
