package talosnode

import (
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// stages maps the event's stage to the resource's.
var stages = map[machine.MachineStatusEvent_MachineStage]runtime.MachineStage{
	machine.MachineStatusEvent_BOOTING:       runtime.MachineStageBooting,
	machine.MachineStatusEvent_INSTALLING:    runtime.MachineStageInstalling,
	machine.MachineStatusEvent_MAINTENANCE:   runtime.MachineStageMaintenance,
	machine.MachineStatusEvent_RUNNING:       runtime.MachineStageRunning,
	machine.MachineStatusEvent_REBOOTING:     runtime.MachineStageRebooting,
	machine.MachineStatusEvent_SHUTTING_DOWN: runtime.MachineStageShuttingDown,
	machine.MachineStatusEvent_RESETTING:     runtime.MachineStageResetting,
	machine.MachineStatusEvent_UPGRADING:     runtime.MachineStageUpgrading,
}

// machineStatus holds and publishes the status of the machine and of its services.
type machineStatus struct {
	s        *session
	stage    machine.MachineStatusEvent_MachineStage // guarded by the session's mu
	ready    bool                                    // likewise
	services *services
}

// setStage enters a stage and sends its event.
func (m *machineStatus) setStage(stage machine.MachineStatusEvent_MachineStage) {
	m.s.mu.Lock()
	m.stage = stage
	m.s.mu.Unlock()

	m.reconcile()
}

// unmet lists what keeps the machine from being ready in its stage.
func (m *machineStatus) unmet() []runtime.UnmetCondition {
	m.s.mu.Lock()
	config, stage, synced, kube := m.s.config, m.stage, m.s.timeSync, m.s.kube.state
	m.s.mu.Unlock()

	if config == nil || stage != machine.MachineStatusEvent_RUNNING && stage != machine.MachineStatusEvent_BOOTING {
		return nil
	}

	var out []runtime.UnmetCondition

	add := func(name, reason string) { out = append(out, runtime.UnmetCondition{Name: name, Reason: reason}) }

	if !synced {
		add("time", "time is not synced")
	}

	if waiting := m.servicesDown(); waiting != "" {
		add("services", waiting)
	}

	if config.kubernetes == nil {
		return out
	}

	// Talos does not miss a static pod that has no status (staticPodsCheck). Without the fault they have one from the start.
	if config.controlPlane && !m.s.node.Faults().PodsHang {
		if reason := m.staticPodsUnmet(config, kube); reason != "" {
			add("staticPods", reason)
		}
	}

	if kube.kubelet == nil || !kube.kubelet.Ready() {
		reason := "node not ready"

		if kube.kubelet != nil && kube.kubelet.LastError() != "" {
			reason = kube.kubelet.LastError()
		}

		add("nodeReady", reason)
	}

	return out
}

// servicesDown names the services that are not up; empty when all are.
func (m *machineStatus) servicesDown() string {
	var waiting []string

	for _, st := range m.serviceStatuses() {
		if st.state != stateRunning || (!st.healthy && !st.unknown) {
			waiting = append(waiting, st.id+" not running or unhealthy")
		}
	}

	return strings.Join(waiting, ", ")
}

// staticPodsUnmet names the static pods that are not ready; empty when all are.
func (m *machineStatus) staticPodsUnmet(config *nodeConfig, kube kubeState) string {
	var waiting []string

	for _, cc := range config.componentConfigs() {
		c, runs := kube.components[cc.id]
		if kube.control == nil || !runs || !m.s.kube.componentReady(kube, cc.id, c) {
			waiting = append(waiting, "kube-system/"+cc.id+"-"+m.s.nodename(config)+" not ready")
		}
	}

	for _, pod := range m.s.kine.staticPods() {
		if pod.Waiting != "" {
			waiting = append(waiting, m.s.kine.statusID(config)+" pending")
		} else if !pod.Ready {
			waiting = append(waiting, m.s.kine.statusID(config)+" not ready")
		}
	}

	return strings.Join(waiting, ", ")
}

// reconcile publishes stage, readiness and services when they changed.
func (m *machineStatus) reconcile() {
	if m.s.cosi == nil {
		return
	}

	m.s.mu.Lock()
	booting := m.s.config != nil && m.stage == machine.MachineStatusEvent_BOOTING
	m.s.mu.Unlock()

	// The boot ends when every service is up: before its bootstrap a control plane is
	// booting for as long as it takes.
	if booting && m.servicesDown() == "" {
		m.s.mu.Lock()
		m.stage = machine.MachineStatusEvent_RUNNING
		m.s.mu.Unlock()
	}

	unmet := m.unmet()

	m.s.mu.Lock()
	stage := m.stage
	ready := (stage == machine.MachineStatusEvent_RUNNING || stage == machine.MachineStatusEvent_MAINTENANCE) && len(unmet) == 0
	turned := ready && !m.ready
	m.ready = ready
	m.s.mu.Unlock()

	if turned && stage == machine.MachineStatusEvent_RUNNING {
		m.s.logf("[talos] machine is running and ready")
		m.s.node.back()
	}

	if m.publish(stages[stage], ready, unmet) {
		m.emit(stage, ready, unmet)
	}

	statuses := m.serviceStatuses()
	for _, st := range m.services.record(statuses) {
		m.emitService(st)
		m.publishService(st)
	}

	if config := m.s.current(); config != nil {
		m.s.resources.publishTime()
		m.s.kube.publish(config)
	}
}
