//go:build systems

package snapshots

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// versions are the folders of the programs, by the version of the data that they write.
var versions = map[string]string{"3.6.0": older, "3.7.0": newest}

// An etcd that has reached its quota, and has found corruption, is restored to one with the same quota and keys that takes writes.
func TestRestoreAfterAlarms(t *testing.T) {
	for version, programs := range versions {
		t.Run(version, func(t *testing.T) {
			s := start(t, programs, nil)
			s.put("changed", "first")
			s.put("changed", "second")
			s.put("deleted", "first")
			s.must("kv/deleterange", object{"key": []byte("deleted")})
			filler := strings.Repeat("x", quota/20)
			s.until("etcd is full", func() bool {
				_, _ = s.call("kv/put", object{"key": []byte("filler"), "value": []byte(filler)}) // the alarm tells
				return len(s.must("maintenance/alarm", nil).Alarms) > 0
			})
			s.must("maintenance/alarm", object{"action": "ACTIVATE", "memberID": "4711", "alarm": "CORRUPT"})
			snapshot := s.snapshot()
			seen, err := files(t, programs).Check(t.Context(), snapshot)
			if err != nil || !slices.Equal(seen.Alarms, []string{cluster.AlarmCorrupt, cluster.AlarmNoSpace}) || seen.Storage != version {
				t.Errorf("%+v, %v", seen, err)
			}

			s = start(t, programs, snapshot)
			s.put("new", filler+filler)
			got := map[string]string{}
			for _, kv := range s.must("kv/range", object{"key": []byte("a"), "range_end": []byte("z")}).Kvs {
				got[string(kv.Key)] = string(kv.Value)
			}
			if diff := cmp.Diff(map[string]string{"changed": "second", "filler": filler, "new": filler + filler}, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if alarms := s.must("maintenance/alarm", nil).Alarms; len(alarms) > 0 {
				t.Errorf("it has the alarms %v", alarms)
			}
		})
	}
}

// A client that has followed the first restore is told to list anew by the second one, from the same backup.
func TestSecondRestore(t *testing.T) {
	s := start(t, older, nil)
	s.put("key", "first")
	snapshot := s.snapshot()
	s = start(t, older, snapshot)
	s.put("key", "second")
	known := s.put("key", "third")
	s.stop()

	s = start(t, older, snapshot)
	if now := s.put("key", "missed"); now <= known {
		t.Fatalf("the revision is %d, and clients know %d", now, known)
	}
	watch, err := s.post("watch", object{"create_request": object{"key": []byte("key"), "start_revision": known + 1}})
	must(t, err)
	defer watch.Close()
	var message struct {
		Result struct {
			Canceled bool
			Events   []any
		}
	}
	for stream := json.NewDecoder(watch); !message.Result.Canceled; {
		must(t, stream.Decode(&message))
		if len(message.Result.Events) > 0 {
			t.Fatal("the watch goes on as if there had been no restore")
		}
	}
}

// The programs of the worker's image test the backups of both versions. Older programs do not try.
func TestWeeklyTest(t *testing.T) {
	due := func(cluster.EtcdSnapshot) (bool, error) { return true, nil }
	for version, programs := range versions {
		s := start(t, programs, nil)
		s.put("key", "value")
		s.must("maintenance/alarm", object{"action": "ACTIVATE", "memberID": "4711", "alarm": "NOSPACE"})
		snapshot := s.snapshot()
		if err := files(t, newest).Start(t.Context(), snapshot, due); err != nil {
			t.Errorf("data of %s: %v", version, err)
		}
		want := map[string]fault.Kind{newest: fault.NotFound}[programs]
		if err := files(t, older).Start(t.Context(), snapshot, due); fault.KindOf(err) != want {
			t.Errorf("data of %s with the older programs: %v, want %q", version, err, want)
		}
	}
}
