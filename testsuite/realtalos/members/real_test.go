//go:build systems

package members

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// quota is that of each member, in bytes.
const quota = 2 << 20

// valueSize is that of each write. The writes that only check health must stay far below the quota.
const valueSize = quota / 128

// programs are by minor version.
var programs = map[int]string{older: "../../../bin/tools/etcd", newest: "../../../bin/tools/newest/etcd"}

// realEtcd is processes of etcd. They listen on sockets in one folder.
type realEtcd struct {
	t   *testing.T
	dir string

	mu        sync.Mutex
	processes [allNodes]*process
	// initial has the flags for the first start of each member.
	initial [allNodes][]string
}

type process struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

func peerURL(node int) string      { return "unix://" + peerHost(node) + ":1" }
func clientSocket(node int) string { return fmt.Sprintf("client-%d:1", node) }

func beginReal(t *testing.T, minor int) etcd {
	dir, err := os.MkdirTemp("", "etcd") // not t.TempDir: the path of a socket must be short
	must(t, err)
	e := &realEtcd{t: t, dir: dir}
	t.Cleanup(func() {
		for node := range allNodes {
			e.stop(node)
			if log, err := os.ReadFile(e.logOf(node)); err == nil && t.Failed() {
				t.Logf("the end of the log of %s:\n%s", name(node), log[max(0, len(log)-2000):])
			}
		}
		must(t, os.RemoveAll(dir))
	})
	var all []string
	for node := range 3 {
		all = append(all, name(node)+"="+peerURL(node))
	}
	for node := range 3 {
		e.initial[node] = []string{"--initial-cluster", strings.Join(all, ",")}
		e.start(node, minor)
	}
	return e
}

func (e *realEtcd) logOf(node int) string { return filepath.Join(e.dir, name(node)+".log") }

func (e *realEtcd) start(node, minor int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	program, err := filepath.Abs(programs[minor])
	must(e.t, err)
	client := "unix://" + clientSocket(node)
	cmd := exec.Command(program, append([]string{
		"--name", name(node), "--data-dir", name(node), "--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peerURL(node), "--initial-advertise-peer-urls", peerURL(node),
		"--quota-backend-bytes", strconv.Itoa(quota), "--unsafe-no-fsync", "--log-level", "warn", "--log-outputs", e.logOf(node),
	}, e.initial[node]...)...)
	cmd.Dir, cmd.SysProcAttr = e.dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // also after a panic
	if err := cmd.Start(); err != nil {
		e.t.Fatalf("make real-talos builds what is missing: %v", err)
	}
	p := &process{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // it is killed, or ends when it is removed
		close(p.ended)
	}()
	e.processes[node] = p
}

func (e *realEtcd) process(node int) *process {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.processes[node]
}

func (e *realEtcd) stop(node int) {
	if p := e.process(node); p != nil {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.ended
	}
}

func (e *realEtcd) wipe(node int) {
	e.stop(node)
	if err := os.RemoveAll(filepath.Join(e.dir, name(node))); err != nil {
		e.t.Error(err)
	}
}

func (e *realEtcd) runs(node int) bool {
	p := e.process(node)
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// answer has the fields of etcd's answers that are read.
type answer struct {
	Header struct {
		MemberID uint64 `json:"member_id,string"`
		Revision int64  `json:",string"`
	}
	Leader         uint64 `json:",string"`
	IsLearner      bool
	StorageVersion string
	Errors         []string
	Members        []struct {
		ID        uint64 `json:",string"`
		Name      string
		PeerURLs  []string
		IsLearner bool
	}
	Alarms []struct {
		MemberID uint64 `json:",string"`
		Alarm    string
	}
	// Message is that of an error.
	Message string
}

type object = map[string]any

// call sends a request to etcd's gateway for JSON, which passes it on by gRPC. Talos requires a leader for the calls about members.
func (e *realEtcd) call(ctx context.Context, node int, path string, request object) (out answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(e.dir, clientSocket(node)))
	}}}
	body, err := json.Marshal(request)
	if err != nil {
		return out, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://etcd/v3/"+path, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	if strings.HasPrefix(path, "cluster/") {
		req.Header.Set("Grpc-Metadata-Hasleader", "true")
	}
	resp, err := client.Do(req)
	if err != nil {
		return out, fmt.Errorf("connection refused or broken: %w", err)
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return out, fmt.Errorf("connection refused or broken: %w", err)
	}
	if err = json.Unmarshal(body, &out); err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(out.Message)
	}
	return out, err
}

func (e *realEtcd) send(ctx context.Context, node int, path string, request object) error {
	_, err := e.call(ctx, node, path, request)
	return err
}

// text is a number as the gateway reads it.
func text(n uint64) string { return strconv.FormatUint(n, 10) }

func (e *realEtcd) status(ctx context.Context, node int) (*machine.EtcdMemberStatus, error) {
	a, err := e.call(ctx, node, "maintenance/status", object{})
	return &machine.EtcdMemberStatus{
		MemberId: a.Header.MemberID, Leader: a.Leader, IsLearner: a.IsLearner, StorageVersion: a.StorageVersion, Errors: a.Errors,
	}, err
}

func (e *realEtcd) members(ctx context.Context, node int) (out []*machine.EtcdMember, err error) {
	a, err := e.call(ctx, node, "cluster/member/list", object{"linearizable": true})
	for _, m := range a.Members {
		out = append(out, &machine.EtcdMember{Id: m.ID, Hostname: m.Name, PeerUrls: m.PeerURLs, IsLearner: m.IsLearner})
	}
	return out, err
}

func (e *realEtcd) add(ctx context.Context, node, other int) error {
	a, err := e.call(ctx, node, "cluster/member/add", object{"peerURLs": []string{peerURL(other)}, "isLearner": true})
	var all []string
	for _, m := range a.Members {
		if m.PeerURLs[0] == peerURL(other) {
			m.Name = name(other)
		}
		all = append(all, m.Name+"="+m.PeerURLs[0])
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.initial[other] = []string{"--initial-cluster", strings.Join(all, ","), "--initial-cluster-state", "existing"}
	return err
}

func (e *realEtcd) promote(ctx context.Context, node int, id uint64) error {
	return e.send(ctx, node, "cluster/member/promote", object{"ID": text(id)})
}

func (e *realEtcd) remove(ctx context.Context, node int, id uint64) error {
	return e.send(ctx, node, "cluster/member/remove", object{"ID": text(id)})
}

func (e *realEtcd) moveLeader(ctx context.Context, node int, to uint64) error {
	return e.send(ctx, node, "maintenance/transfer-leadership", object{"targetID": text(to)})
}

func (e *realEtcd) alarms(ctx context.Context, node int) (out []*machine.EtcdMemberAlarm, err error) {
	a, err := e.call(ctx, node, "maintenance/alarm", object{})
	for _, alarm := range a.Alarms {
		out = append(out, alarmOf(alarm.MemberID, alarm.Alarm))
	}
	return out, err
}

func alarmOf(id uint64, alarm string) *machine.EtcdMemberAlarm {
	return &machine.EtcdMemberAlarm{MemberId: id, Alarm: machine.EtcdMemberAlarm_AlarmType(machine.EtcdMemberAlarm_AlarmType_value[alarm])}
}

// raise makes the request by which etcd's own checks raise an alarm (triggerCorruptAlarm in its server).
func (e *realEtcd) raise(ctx context.Context, node int, id uint64, alarm string) error {
	return e.send(ctx, node, "maintenance/alarm", object{"action": "ACTIVATE", "memberID": text(id), "alarm": alarm})
}

func (e *realEtcd) disarm(ctx context.Context, node int) error {
	all, err := e.alarms(ctx, node)
	for _, a := range all {
		request := object{"action": "DEACTIVATE", "memberID": text(a.GetMemberId()), "alarm": a.GetAlarm().String()}
		err = errors.Join(err, e.send(ctx, node, "maintenance/alarm", request))
	}
	return err
}

func (e *realEtcd) fill(ctx context.Context, node int) (err error) {
	for err == nil {
		err = e.send(ctx, node, "kv/put", object{"key": []byte("filler"), "value": make([]byte, valueSize)})
	}
	if !says(err, "database space exceeded") {
		return err
	}
	a, err := e.call(ctx, node, "maintenance/status", object{})
	if err != nil {
		return err
	}
	return e.send(ctx, node, "kv/compaction", object{"revision": text(uint64(a.Header.Revision)), "physical": true})
}

func (e *realEtcd) defragment(ctx context.Context, node int) error {
	return e.send(ctx, node, "maintenance/defragment", object{})
}

// write is as large as those of fill, so that it needs the space that they have left.
func (e *realEtcd) write(ctx context.Context, node int) error {
	return e.send(ctx, node, "kv/put", object{"key": []byte("probe"), "value": make([]byte, valueSize)})
}
