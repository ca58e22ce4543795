package client

import "context"

// SettingFinding is a setting that is valid but probably not intended.
type SettingFinding struct {
	Entity  string `json:"entity" example:"account" doc:"Kind of the object, such as routing gateway"`
	Path    string `json:"path" doc:"API path of the object's collection" example:"/accounts"`
	ID      string `json:"id" doc:"ID of the object"`
	Problem string `json:"problem" doc:"What is suspicious, and its effect"`
	Fix     string `json:"fix" doc:"Recommended action"`
}

// Findings returns the settings that are valid but probably not intended, at most 200 for each entity.
func (c *Client) Findings(ctx context.Context) (out List[SettingFinding], err error) {
	_, err = c.get(ctx, "/findings", nil, &out)
	return out, err
}
