// Package backup has the activities that take, verify, expire and restore backups and snapshots of etcd.
package backup
