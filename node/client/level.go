package client

import "context"

// Level describes the cluster's feature level, and what raising it would change.
type Level struct {
	Level        uint16        `json:"level" doc:"Feature level in force"`
	Possible     uint16        `json:"possible_level" doc:"Highest feature level that all nodes support"`
	Changes      []LevelChange `json:"changes" nullable:"false" doc:"Objects that will behave differently at the possible level"`
	Confirmation string        `json:"confirmation,omitempty" doc:"Identifies this list of changes. Send it as confirm to raise the level. Absent if the list is empty"`
}

// LevelChange describes an object that behaves differently at a higher feature level.
type LevelChange struct {
	Level  uint16 `json:"level" doc:"Feature level that introduces the change"`
	Object string `json:"object" doc:"The affected object"`
	Change string `json:"change" doc:"What will be different"`
	Keep   string `json:"keep" doc:"How to keep the old behaviour"`
}

// LevelSetting asks for a feature level.
type LevelSetting struct {
	Level   uint16 `json:"level" minimum:"1" doc:"The feature level. All nodes must support it"`
	Confirm string `json:"confirm,omitempty" maxLength:"64" doc:"The confirmation from GET /level. Required if objects will behave differently"`
}

// Level returns the feature level, and the objects that will behave differently at the highest possible level.
func (c Cluster) Level(ctx context.Context) (l Level, r Receipt, err error) {
	r, err = c.get(ctx, "/level", nil, &l)
	return l, r, err
}

// RaiseLevel activates a feature level, which enables the features of a newer version on all nodes. The level cannot be
// lowered again. It fails with a conflict if objects would behave differently; see [Cluster.ConfirmLevel].
func (c Cluster) RaiseLevel(ctx context.Context, level uint16) (Done, Receipt, error) {
	return c.ConfirmLevel(ctx, Level{Possible: level})
}

// ConfirmLevel activates the possible level of l, and accepts the changes that l lists. It fails with a conflict if the
// list is out of date.
func (c Cluster) ConfirmLevel(ctx context.Context, l Level) (d Done, r Receipt, err error) {
	r, err = c.put(ctx, "/level", LevelSetting{Level: l.Possible, Confirm: l.Confirmation}, &d)
	return d, r, err
}
