package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	_ "modernc.org/sqlite" // the driver for the databases of Temporal and of the simulated etcd

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/workflows/api"
)

// keep writes a file of the fixture, compressed if its name says so.
func (in *installation) keep(name string, body []byte) error {
	if strings.HasSuffix(name, ".gz") {
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is right
		if _, err := z.Write(body); errors.Join(err, z.Close()) != nil {
			return errors.New("cannot compress " + name)
		}
		body = packed.Bytes()
	}
	file := filepath.Join(in.out, name)
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o750), os.WriteFile(file, body, 0o600))
}

func (in *installation) keepJSON(name string, v any) error {
	body, err := json.Marshal(v)
	return errors.Join(err, in.keep(name, append(body, '\n')))
}

func (in *installation) keepFile(name, from string) error {
	body, err := os.ReadFile(from)
	return errors.Join(err, in.keep(name, body))
}

// keepLocal keeps the settings of an ichor up, with other folders for its programs.
func (in *installation) keepLocal(ctx context.Context) error {
	_, err := in.alone(ctx, "up")
	if _, down := in.alone(context.WithoutCancel(ctx), "down"); errors.Join(err, down) != nil {
		return errors.Join(err, down)
	}
	files, _ := filepath.Glob(filepath.Join(in.dir, "person", ".local", "share", "ichor", "local", "local.*")) // the pattern is right
	for _, file := range files {
		body, unread := os.ReadFile(file)
		body = regexp.MustCompile(`"/[^"]*/(ichor|ichor-worker|temporal|tools)"`).ReplaceAll(body, []byte(`"/usr/local/bin/$1"`))
		err = errors.Join(err, unread, in.keep(filepath.Join("up", filepath.Base(file)), body))
	}
	return err
}

func execSQL(ctx context.Context, file, statement string, args ...any) error {
	db, err := sql.Open("sqlite", "file:"+file+"?_pragma=busy_timeout(30000)")
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, statement, args...)
	return errors.Join(err, db.Close())
}

// backUp takes the only backup of the fixture. A snapshot of the simulated etcd includes its log, which would have most of the bytes.
func (in *installation) backUp(ctx context.Context) error {
	err := filepath.WalkDir(filepath.Join(in.dir, "devcloud"), func(file string, _ fs.DirEntry, _ error) error {
		if filepath.Base(file) != "state.db" {
			return nil
		}
		return execSQL(ctx, file, "PRAGMA wal_checkpoint(TRUNCATE)")
	})
	snapshots, _ := filepath.Glob(filepath.Join(in.dir, "store", "clusters", "*", "instances", "*", "etcd")) // the pattern is right
	for _, folder := range append(snapshots, filepath.Join(in.dir, "store", "backups")) {
		err = errors.Join(err, os.RemoveAll(folder))
	}
	return errors.Join(err, in.ichor(ctx, codeOK, "backup", shop))
}

// keepConfigs asks each node for the digest of its config, and keeps these by cluster, group and name.
func (in *installation) keepConfigs(ctx context.Context) (err error) {
	st, err := store.Open(ctx, store.Options{URL: "file://" + filepath.Join(in.dir, "store")})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	records, err := st.Records(ctx)
	if err != nil {
		return err
	}
	digests := map[string]string{}
	for _, rec := range store.Readable(records) {
		bundle, err := st.GetObject(ctx, rec.Pinned.Bundle)
		if err != nil {
			return err
		}
		for _, id := range rec.GroupWorkflows {
			var group api.GroupStatus
			if err := in.groupIs(ctx, id, func(s api.GroupStatus) bool { group = s; return true }); err != nil {
				return err
			}
			for _, m := range group.Members {
				facts, err := talos.Machines{}.Facts(ctx, bundle, m.Address)
				if err != nil {
					return err
				}
				digests[path.Join(rec.Ref.Name, path.Base(id), m.Name)] = facts.ConfigSHA256
			}
		}
	}
	return errors.Join(in.keepJSON("configs.json", digests), in.keepJSON("env.json", in.env))
}

// keepDatastores keeps kine's tables as SQL, and the objects of SQLite's replica.
func (in *installation) keepDatastores(ctx context.Context) error {
	if in.postgres == nil {
		return nil
	}
	programs, err := postgres.Programs()
	if err != nil {
		return err
	}
	dump, err := output(ctx, []string{"PGSSLROOTCERT=" + in.postgres.CAFile}, filepath.Join(programs, "pg_dump"), "--inserts", "--no-owner", in.env["HOME_URL"])
	dump = regexp.MustCompile(`(?m)^(\\|--|SET ).*\n`).ReplaceAllString(dump, "") // only psql, or only some versions, take these lines
	if err := errors.Join(err, in.keep("kine.sql.gz", []byte(dump))); err != nil || in.s3 == nil {
		return err
	}
	keys, err := in.s3.Keys(ctx, edge+"/")
	for _, key := range keys {
		body, unread := in.s3.Get(ctx, key)
		err = errors.Join(err, unread, in.keep(filepath.Join("replica", key), body))
	}
	return err
}

// keepCloud keeps the project at the simulated cloudscale.ch, without user data and log.
func (in *installation) keepCloud(ctx context.Context) error {
	var project map[string]json.RawMessage
	if err := errors.Join(in.worker.Stop(), in.Cloud(ctx, http.MethodGet, "_devcloud/project", nil, &project)); err != nil {
		return err
	}
	delete(project, "UserData")
	delete(project, "Journal")
	return in.keepJSON("cloud.json", project)
}

func (in *installation) keepStore(context.Context) error {
	from := filepath.Join(in.dir, "store")
	return errors.Join(os.CopyFS(filepath.Join(in.out, "store"), os.DirFS(from)), in.keepFile("store.key", from+".key"))
}

func (in *installation) keepTemporal(ctx context.Context) error {
	small := filepath.Join(in.dir, "small.db")
	if err := errors.Join(in.StopTemporal(false), execSQL(ctx, filepath.Join(in.dir, "temporal.db"), "VACUUM INTO ?", small)); err != nil {
		return err
	}
	return in.keepFile("temporal.db.gz", small)
}
