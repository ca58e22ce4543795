package view

import (
	"tandem/fsm/schema"
)

// EntitySchema describes an entity for clients that build forms.
type EntitySchema struct {
	Name   string        `json:"name" example:"routing gateway"`
	Path   string        `json:"path" doc:"Of its collection" example:"/gateways/routing"`
	Key    string        `json:"key" doc:"The property that names an object" example:"id"`
	Help   string        `json:"help"`
	Fields []FieldSchema `json:"fields" nullable:"false"`
}

// FieldSchema describes one setting.
type FieldSchema struct {
	Name     string        `json:"name" doc:"Its property; one within another behind a dot" example:"profile.dtmf"`
	Flag     string        `json:"flag" doc:"Its name on the command line"`
	Type     schema.Kind   `json:"type" enum:"string,enum,boolean,integer,duration,amount,time,object"`
	List     bool          `json:"list,omitempty" doc:"It is a list of that type"`
	Group    string        `json:"group,omitempty"`
	Help     string        `json:"help"`
	Unit     string        `json:"unit,omitempty"`
	Default  string        `json:"default,omitempty" doc:"What holds while it is not set, in words"`
	Min      int64         `json:"min,omitempty"`
	Max      int64         `json:"max,omitempty" doc:"Of a string, its length in bytes"`
	Values   []string      `json:"values,omitempty" nullable:"false"`
	Ref      string        `json:"ref,omitempty" doc:"The entity that it names"`
	VOS      string        `json:"vos,omitempty" doc:"Its name in VOS3000"`
	Required bool          `json:"required,omitempty"`
	Common   bool          `json:"common,omitempty" doc:"Most operators set it"`
	Secret   bool          `json:"secret,omitempty" doc:"It is written and never shown"`
	Bulky    bool          `json:"bulky,omitempty" doc:"Lists of objects leave it out"`
	Members  []FieldSchema `json:"members,omitempty" nullable:"false" doc:"Of an object"`
}

// Fields describes settings for clients that build forms.
func Fields(fields schema.Fields) (out []FieldSchema) {
	for _, f := range fields {
		out = append(out, FieldSchema{
			Name: f.Path(), Flag: f.Flag(), Type: f.Kind, List: f.Items > 0, Group: f.Group, Help: f.Help, Unit: f.Unit,
			Default: f.Default, Min: f.Min, Max: f.Max, Values: f.Values, Ref: f.Ref, VOS: f.VOS,
			Required: f.Required, Common: f.Common, Secret: f.Secret, Bulky: f.Bulky, Members: Fields(f.Members),
		})
	}
	return out
}
