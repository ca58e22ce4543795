package sink

import (
	"tandem/fsm"
	"tandem/fsm/exports"
	"tandem/node/data/bucket"
	"tandem/node/data/recording"
	"tandem/node/office/sink/target"
)

// Archives returns the s3 sinks, sorted by name. Package recording uploads to them and reads from them.
func (s *Service) Archives() (archives []recording.Archive) {
	var sinks []exports.Sink
	s.cfg.Node.View(func(st *fsm.State) { sinks = st.Exports.Sinks() })
	for _, k := range sinks {
		if k.Type == exports.SinkS3 {
			t, _ := s.cfg.targetOf(&k) // if the password cannot be decrypted, the storage rejects the signature
			archives = append(archives, recording.Archive{Sink: k.ID, Paused: k.Paused, Bucket: s.bucketOf(&k, t)})
		}
	}
	return archives
}

func (s *Service) bucketOf(k *exports.Sink, t target.Config) bucket.Bucket {
	return bucket.Bucket{URL: k.URL, Region: k.Region, AccessKey: t.Username, SecretKey: t.Password, Transport: s.storage, Proofs: &s.proofs}
}
