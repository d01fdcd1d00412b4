package main

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/sirupsen/logrus"
)

// knowledge is what the API server may know of the database.
type knowledge struct {
	// Epoch is that of the table ichor_cluster; nil before the first check.
	Epoch *int64 `json:"epoch"`
	// Revisions and Keys are pairs: the newest row of those that the last check has found, and all rows since.
	Revisions []int64  `json:"revisions"`
	Keys      []string `json:"keys"`
	// Stale says that the API server knows an earlier epoch, and has not been restarted.
	Stale bool `json:"stale"`
}

func (k knowledge) highest() int64 { return slices.Max(append(slices.Clip(k.Revisions), *k.Epoch)) }

// seen keeps the knowledge in a file, since the API server outlasts this process: a new URL, such as that of a promoted replica, replaces the pod.
type seen struct {
	file  string
	mu    sync.Mutex
	known knowledge
	saved []byte
	// asked says that an API server has connected to this process.
	asked atomic.Bool
}

func readSeen(file string) *seen {
	s := &seen{file: file}
	raw, _ := os.ReadFile(file) // a new machine has none
	if json.Unmarshal(raw, &s.known) != nil || len(s.known.Revisions) != len(s.known.Keys) {
		s.known = knowledge{}
	}
	return s
}

func (s *seen) save() {
	s.mu.Lock()
	defer s.mu.Unlock()
	raw, err := json.Marshal(s.known)
	if err == nil && !bytes.Equal(raw, s.saved) {
		s.saved, err = raw, replaceFile(s.file, raw)
	}
	if err != nil {
		logrus.WithError(err).Warn("a restart of this pod would not notice that the database has gone back")
	}
}

func (s *seen) snapshot() knowledge {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.known
	out.Revisions, out.Keys = slices.Clone(out.Revisions), slices.Clone(out.Keys)
	return out
}

// noting returns a function that notes rows of the present epoch. A backend that outlasts its epoch notes nothing.
func (s *seen) noting() func(revision int64, key string) {
	epoch := s.snapshot().Epoch
	return func(revision int64, key string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.known.Epoch == epoch {
			s.known.Revisions, s.known.Keys = append(s.known.Revisions, revision), append(s.known.Keys, key)
		}
	}
}

// confirm forgets the first rows, which the database has, except the newest of them.
func (s *seen) confirm(rows int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k := &s.known; rows > 1 {
		i := slices.Index(k.Revisions, slices.Max(k.Revisions[:rows]))
		k.Revisions, k.Keys = slices.Replace(k.Revisions, 0, rows, k.Revisions[i]), slices.Replace(k.Keys, 0, rows, k.Keys[i])
	}
}

// enter begins an epoch.
func (s *seen) enter(epoch int64, stale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = knowledge{Epoch: &epoch, Stale: stale}
}

// follow begins an epoch, unless it is the present one.
func (s *seen) follow(epoch int64) {
	if known := s.snapshot().Epoch; known == nil || *known != epoch {
		s.enter(epoch, known != nil)
		s.save()
	}
}

// restartIfStale ends an API server whose caches are of an earlier epoch; the kubelet starts it again. A graceful end would go on serving
// them for a minute. If that fails, the raised revision still makes it list anew.
func (s *seen) restartIfStale(pid int) {
	s.asked.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.known.Stale {
		return
	}
	s.known.Stale = false
	var err error = syscall.ESRCH
	if pid > 0 {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err != nil {
		logrus.WithError(err).Warn("kube-apiserver cannot be restarted")
		return
	}
	logrus.Info("restarted kube-apiserver, whose caches were ahead of the database")
}
