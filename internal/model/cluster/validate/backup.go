package validate

import (
	"net/url"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// maxKept limits each number of cluster.BackupKeep.
const maxKept = 1000

func checkBackup(b *cluster.Backup, p *input.Problems) {
	const field = "spec.backup"
	if b == nil {
		return
	}
	if b.Every != 0 && time.Duration(b.Every) < cluster.MinBackupInterval {
		p.Add(field+".every", "must be at least %s", cluster.MinBackupInterval)
	}
	if b.Off && b.Every != 0 {
		p.Add(field+".every", "cannot be combined with off")
	}
	if k := b.Keep; k != nil {
		for _, n := range []struct {
			name  string
			value int
		}{{"hourly", k.Hourly}, {"daily", k.Daily}, {"weekly", k.Weekly}} {
			if n.value < 0 || n.value > maxKept {
				p.Add(field+".keep."+n.name, "must be between 0 and %d", maxKept)
			}
		}
	}
	if b.AfterDelete != nil && *b.AfterDelete < 0 {
		p.Add(field+".afterDelete", "must not be negative")
	}
	if b.Where != "" {
		// The URL is not repeated: it may contain a token.
		switch u, err := url.Parse(b.Where); {
		case err != nil || u.Scheme == "" || u.Host == "" && u.Path == "":
			p.Add(field+".where", "must be the URL of a store, such as s3://bucket?region=… or file:///path")
		case u.User != nil:
			p.Add(field+".where", "must not contain credentials")
		}
	}
}
