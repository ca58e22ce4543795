package client

import (
	"context"
	"net/url"
)

// TurnedOff names a setting that is set and has no effect.
type TurnedOff struct {
	Setting string `json:"setting" doc:"Name of the setting"`
	By      string `json:"by" doc:"The parameter, or the other setting of the object, whose value turns the setting off"`
}

// Gap is something that an object lacks.
type Gap struct {
	Blocks  bool   `json:"blocks" doc:"True if the object cannot work until the gap is closed; false for a warning"`
	Problem string `json:"problem" doc:"What is missing, and its effect"`
	Fix     string `json:"fix" doc:"Recommended action"`
	Part    string `json:"part,omitempty" doc:"Kind of the object that must be changed or created" example:"rate table"`
	Link    string `json:"link,omitempty" doc:"The console's page for the fix, which follows the # in its address" example:"/company"`
	Command string `json:"command,omitempty" doc:"The command for the fix. Words in capitals stand for your input"`
}

// ObjectName identifies an object of any kind.
type ObjectName struct {
	Entity string `json:"entity" example:"account" doc:"Kind of the object, such as routing gateway"`
	Path   string `json:"path" doc:"API path of the object's collection" example:"/accounts"`
	ID     string `json:"id" doc:"ID of the object"`
}

// Readiness says whether an object can work, what it lacks and what uses it.
type Readiness struct {
	Ready     bool         `json:"ready" doc:"True if no gap blocks the object"`
	Gaps      []Gap        `json:"gaps" nullable:"false" doc:"What the object lacks, starting with the gaps that block it"`
	UsedBy    []ObjectName `json:"used_by" nullable:"false" doc:"Up to 50 objects that use this object, and so prevent its deletion"`
	MoreUsers bool         `json:"more_users,omitempty" doc:"True if more objects use this object"`

	NoDelete       string   `json:"no_delete,omitempty" doc:"Why the object cannot be deleted, if it is in use although no setting refers to it"`
	DeleteWarnings []string `json:"delete_warnings,omitempty" nullable:"false" doc:"The harmful effects that a deletion of the object would have"`
}

// SettingFinding is a gap of one object.
type SettingFinding struct {
	ObjectName
	Gap
}

// Readiness returns the readiness of an object. The entity is a name such as "routing gateway".
func (c *Client) Readiness(ctx context.Context, entity, id string) (out Readiness, err error) {
	_, err = c.get(ctx, "/readiness", url.Values{"entity": {entity}, "id": {id}}, &out)
	return out, err
}

// Findings returns the gaps of all objects, up to about 200 for each entity.
func (c *Client) Findings(ctx context.Context) (out List[SettingFinding], err error) {
	_, err = c.get(ctx, "/findings", nil, &out)
	return out, err
}
