package sink

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/data/backup"
	"tandem/node/data/bucket"
	"tandem/node/data/recording"
	"tandem/node/office/sink/target"
)

// Archives returns the sinks that hold recordings, sorted by name. Package recording uploads to them and reads from them.
func (s *Service) Archives() (archives []recording.Archive) {
	var sinks []exports.Sink
	off := map[string]bool{} // in a copy of a cluster, the sinks belong to the original
	s.cfg.Node.View(func(st *fsm.State) {
		for _, k := range st.Exports.Sinks() {
			if k.Type == exports.SinkS3 {
				sinks, off[k.ID] = append(sinks, k), !st.Performs(core.DutySinks)
			} else if k.Type == exports.SinkBackup && st.Level() >= uint16(core.LevelRecordingCopies) {
				sinks, off[k.ID] = append(sinks, k), !st.Performs(core.DutyBackup)
			}
		}
	})
	for _, k := range sinks {
		a := recording.Archive{Sink: k.ID, Paused: k.Paused || off[k.ID], Backup: k.Type == exports.SinkBackup, Node: core.NodeID(k.Node)}
		a.ID = fmt.Sprintf("%s-%.8x", k.ID, sha256.Sum256([]byte(k.URL+" "+k.Node)))
		a.Frozen = off[k.ID] || k.Paused && a.Backup
		a.Busy = a.Backup && k.Progress.DeliveredAt != 0 && s.cfg.Node.LogTime().Sub(k.Progress.DeliveredAt) > logOverdue
		t, _ := s.cfg.targetOf(&k)                                   // if the password cannot be decrypted, the storage rejects the signature
		folder := s.cfg.Backups.Repository.ClusterID + "-recordings" // all timelines share it
		if a.Backup && k.URL == "" {
			a.Storage = recording.Mounted{Folder: recording.Folder(filepath.Join(t.Dir, folder))}
		} else {
			if a.Backup {
				k.URL = strings.TrimRight(k.URL, "/") + "/" + folder
			}
			a.Storage = s.bucketOf(&k, t)
		}
		archives = append(archives, a)
	}
	return archives
}

// logOverdue is the time without an upload of the log after which recordings leave the backup's bandwidth to the log.
const logOverdue = 2*backup.ShipEvery + 2*time.Second

func (s *Service) bucketOf(k *exports.Sink, t target.Config) bucket.Bucket {
	return bucket.Bucket{URL: k.URL, Region: k.Region, AccessKey: t.Username, SecretKey: t.Password, Transport: s.storage, Proofs: &s.proofs}
}
