package origin

import (
	"context"
	"io"

	"tandem/fsm"
	"tandem/node/data/export"
	"tandem/node/data/secrets"
)

// Export writes an export as a ZIP file, with its secrets encrypted under the passphrase. It includes every change that
// was acknowledged before Export was called. After an error, the caller must discard the output.
func (o *Origin) Export(ctx context.Context, w io.Writer, passphrase string) (export.Manifest, error) {
	vault, err := secrets.NewVault(o.cfg.Keys())
	if err == nil {
		_, err = o.cfg.Cluster.ReadIndex(ctx)
	}
	if err != nil {
		return export.Manifest{}, err
	}
	o.cfg.Fill(ctx) // after downtime, the node may still lack rows that its peers have
	st := o.cfg.Cluster.Status()
	from := export.Source{
		Origin: export.Origin{Cluster: st.ClusterID, Generation: st.Generation, Node: string(o.cfg.Node), Version: o.cfg.Version},
		Vault:  vault, Passphrase: passphrase, CDRs: o.cfg.CDRs, ReadSegment: o.ReadSegment, Yield: o.cfg.State.Background.Task(),
	}
	o.cfg.State.Update(func(s *fsm.State) { from.Moment = export.Freeze(s) })
	return export.Write(ctx, w, from)
}
