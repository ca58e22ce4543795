package objects

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

// keptError is the reason why an extra must stay.
type keptError string

func (e keptError) Error() string { return string(e) }

// pruner removes extras. Its client confirms no warning, so the cluster refuses to remove the last administrator, for example.
type pruner struct {
	applier
	cluster  *client.Client                            // reads what the copy of a dry run lacks
	networks func() (map[netip.Prefix][]string, error) // calls [applier.mappingNetworks] once
}

func newPruner(a applier, cluster *client.Client) pruner {
	return pruner{a, cluster, sync.OnceValues(a.mappingNetworks)}
}

// Plan is like [DryRun], but then also removes the drift from the copy. It reports each part of the drift as [Removed] or [Kept].
func (d *Drift) Plan(ctx context.Context, c *client.Client, docs []Document, o Options) error {
	o.unwritten = map[string][]byte{}
	return c.DryRun(ctx, func(copied *client.Client) error {
		if err := Apply(ctx, copied, docs, o); err != nil {
			return err
		}
		return d.plan(newPruner(applier{ctx, copied.Cautious(), o}, c))
	})
}

func (d *Drift) plan(p pruner) error {
	for _, s := range d.parameters {
		s.Action, s.Note = Kept, "a parameter changes only if the files give its value"
		p.report(s)
	}
	var left []extra
	for _, x := range slices.Backward(d.extras) { // objects mostly refer to earlier kinds
		if x.settings != nil {
			var err error
			if x.settings, err = p.unprotected(x); err != nil {
				return x.failed(err)
			} else if x.settings == nil {
				continue
			}
		}
		left = append(left, x)
	}
	// Each removal can free other extras, so the refused ones are tried again until a round achieves nothing.
	var reasons []string
	for progress := true; progress; {
		round := left
		left, reasons, progress = nil, nil, false
		for _, x := range round {
			_, err := p.remove(x)
			why, protected := errors.AsType[keptError](err)
			switch refusal := refusalIn(err); {
			case err == nil:
				d.planned, progress = append(d.planned, x), true
				p.report(x.step(Removed, ""))
			case protected:
				p.report(x.step(Kept, string(why)))
			case refusal == "":
				return x.failed(err)
			case len(x.settings) > 1: // some of them may be removable alone
				for one := range slices.Chunk(x.settings, 1) {
					left, progress = append(left, extra{entity: x.entity, id: x.id, settings: one}), true
				}
			default:
				left, reasons = append(left, x), append(reasons, refusal)
			}
		}
	}
	for i, x := range left {
		p.report(x.step(Kept, reasons[i]))
	}
	return nil
}

// Digest identifies what [Drift.Plan] has removed from its copy. It changes if one of these objects or settings changes.
func (d *Drift) Digest() string {
	sum := sha256.New()
	for _, x := range d.planned {
		if x.settings == nil {
			fmt.Fprintf(sum, "%q %q %q\n", x.entity.Name(), x.id, x.etag)
		}
		for _, s := range x.settings {
			fmt.Fprintf(sum, "%q %q %q %q\n", x.entity.Name(), x.id, s.path, s.value)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil)[:8])
}

// refusalIn returns the reason if the cluster has refused a change, and "" for any other error.
func refusalIn(err error) string {
	refusals := []int{http.StatusForbidden, http.StatusConflict, http.StatusPreconditionFailed, http.StatusUnprocessableEntity}
	if p, ok := errors.AsType[*client.Problem](err); ok && slices.Contains(refusals, p.Status) {
		return p.Detail
	}
	return ""
}

// Prune removes from the cluster what [Drift.Plan] has removed from its copy. The documents must have been applied. It stops at
// the first extra that it cannot remove, or that someone has changed since the survey.
func (d *Drift) Prune(ctx context.Context, c *client.Client, o Options) error {
	return c.Cautious().Batch(ctx, func(c *client.Client) error {
		p := newPruner(applier{ctx, c, o}, c)
		for _, x := range d.planned {
			index, err := p.remove(x)
			if err != nil {
				return x.failed(err)
			}
			s := x.step(Removed, "")
			s.Index = index
			p.report(s)
		}
		return nil
	})
}

func (x extra) failed(err error) error {
	return Object{Entity: x.entity, ID: x.id}.failed(fmt.Errorf("removing what the files lack: %w", err))
}

const changedMeanwhile = keptError("someone has changed it meanwhile")

// remove removes an extra, and then checks that it is gone. It returns the log index of the change.
func (p pruner) remove(x extra) (index uint64, _ error) {
	objects := settings.Of(p.c, x.entity)
	stored, err := objects.Get(p.ctx, x.id)
	if missing, err := absent(err); err != nil {
		return 0, err
	} else if missing {
		return 0, changedMeanwhile
	}
	if x.settings != nil {
		return p.reset(x, stored)
	}
	if stored.ETag != x.etag {
		return 0, changedMeanwhile
	}
	if err := p.protectObject(x, stored); err != nil {
		return 0, err
	}
	done, err := p.c.DeleteObject(p.ctx, x.entity.Path, x.id, client.IfMatch(x.etag))
	if err != nil {
		return 0, err
	}
	_, err = objects.Get(p.ctx, x.id)
	if gone, err := absent(err); !gone {
		return 0, cmp.Or[error](err, keptError("it exists again after its removal"))
	}
	return done.Index, nil
}

// reset gives the extra settings of an object their defaults, or removes their extra entries.
func (p pruner) reset(x extra, stored settings.Object) (index uint64, _ error) {
	patch := map[string]any{}
	for _, s := range x.settings {
		switch f := stored.Settings.Named(s.name); {
		case s.entries != nil:
			patch[s.path] = without(entriesOf(f), s.entries)
		case f.String() != s.value:
			return 0, changedMeanwhile
		default:
			patch[s.path] = nil
		}
	}
	wanted, err := namedIn(x.entity, patch).Import(patch)
	if err != nil {
		return 0, err
	}
	made, err := settings.Of(p.c, x.entity).Patch(p.ctx, x.id, wanted.Patch(), client.IfMatch(stored.ETag))
	if err == nil && len(wanted.Unlike(made.Settings)) > 0 {
		err = keptError("the setting has a value again after its removal")
	}
	return made.Index, err
}
