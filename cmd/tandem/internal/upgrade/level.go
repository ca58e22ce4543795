package upgrade

import (
	"context"
	"errors"

	"tandem/node/client"
)

// ErrUnconfirmed means that the feature level stays, because objects would behave differently and nobody has confirmed it.
var ErrUnconfirmed = errors.New("the changes of the new feature level are not confirmed")

// RaiseLevel activates the highest feature level that all nodes support, and returns the level before and after, and the
// index of its log entry. If
// objects will behave differently, it passes their list to confirm first, and returns [ErrUnconfirmed] unless confirm
// returns true.
func RaiseLevel(ctx context.Context, c *client.Client, confirm func(client.Level) bool) (level client.Level, index uint64, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		s, _, err := c.Status(ctx)
		if level = (client.Level{Level: s.Level, Possible: s.Level}); err != nil || s.PossibleLevel == 0 {
			return err // a node of version 0.1.0 reports no possible level, and cannot list changes
		}
		if level, _, err = c.Cluster().Level(ctx); err != nil || level.Possible == level.Level {
			return err
		}
		if len(level.Changes) > 0 && !confirm(level) {
			return ErrUnconfirmed
		}
		done, _, err := c.Cluster().ConfirmLevel(ctx, level)
		index = done.Index
		return err
	})
	return level, index, err
}
