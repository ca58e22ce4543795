package view

import (
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// EntitySchema describes an entity for clients that build forms.
type EntitySchema struct {
	Name   string        `json:"name" example:"routing gateway" doc:"Name of the entity, such as routing gateway"`
	Path   string        `json:"path" doc:"API path of the entity's collection" example:"/gateways/routing"`
	Key    string        `json:"key" doc:"The property that names an object" example:"id"`
	Help   string        `json:"help" doc:"What objects of this entity are for"`
	Roles  []RoleSchema  `json:"roles,omitempty" nullable:"false" doc:"The kinds of object within the entity"`
	Fields []FieldSchema `json:"fields" nullable:"false" doc:"The settings of the entity"`
}

// RoleSchema describes a [schema.Role].
type RoleSchema struct {
	Name    string `json:"name" example:"carrier" doc:"Name of the role, such as carrier"`
	Setting string `json:"setting,omitempty" doc:"The setting that selects the role. If absent, every object has the role" example:"type"`
	Prefix  string `json:"prefix,omitempty" doc:"The role holds if that setting is set and starts with this text" example:"carrier"`
}

// Entity returns the API schema of an entity that has the given settings.
func Entity(e *core.Entity, fields schema.Fields) EntitySchema {
	out := EntitySchema{Name: e.Name(), Path: e.Path, Key: e.Key, Help: e.Help, Fields: append([]FieldSchema{}, Fields(fields)...)}
	for _, role := range e.Roles {
		out.Roles = append(out.Roles, RoleSchema(role))
	}
	return out
}

// FieldSchema describes one setting.
type FieldSchema struct {
	Name     string        `json:"name" doc:"Property name; nested properties are joined with a dot" example:"profile.dtmf"`
	Flag     string        `json:"flag" doc:"Name of the command-line flag"`
	Type     schema.Kind   `json:"type" enum:"string,enum,boolean,integer,duration,amount,time,object" doc:"Type of the value"`
	List     bool          `json:"list,omitempty" doc:"True if the value is a list of this type"`
	Group    string        `json:"group,omitempty" doc:"Section of the form that shows the setting"`
	Help     string        `json:"help" doc:"What changes when the setting is set"`
	Unit     string        `json:"unit,omitempty" doc:"Unit of the value"`
	Default  string        `json:"default,omitempty" doc:"Description of the value that applies while the setting is not set"`
	Min      int64         `json:"min,omitempty" doc:"Minimum value"`
	Max      int64         `json:"max,omitempty" doc:"Maximum value, or for a string the maximum length in bytes"`
	Values   []string      `json:"values,omitempty" nullable:"false" doc:"The valid values of an enumeration"`
	Ref      string        `json:"ref,omitempty" doc:"The entity that the value refers to"`
	VOS      string        `json:"vos,omitempty" doc:"Name of the setting in VOS3000"`
	Required bool          `json:"required,omitempty" doc:"True if the setting must have a value"`
	Label    string        `json:"label" doc:"Caption in forms"`
	Example  string        `json:"example,omitempty" doc:"A valid value, written as on the command line"`
	Level    schema.Level  `json:"level" enum:"basic,advanced" doc:"Forms show basic settings first"`
	Roles    []string      `json:"roles,omitempty" nullable:"false" doc:"The setting applies only to objects with one of these roles"`
	Except   string        `json:"except,omitempty" doc:"The setting does not apply to objects with this role"`
	RefRole  string        `json:"ref_role,omitempty" doc:"The role that the named object must have"`
	Inherit  string        `json:"inherit,omitempty" doc:"Source of the default: a parameter, or the setting that names the object from which the value is taken"`
	Captions []string      `json:"captions,omitempty" nullable:"false" doc:"A caption for each of the values"`
	Format   string        `json:"format,omitempty" doc:"The kind of text, for choosing a control" example:"currency"`
	Secret   bool          `json:"secret,omitempty" doc:"True if the value can be written but is never returned"`
	Bulky    bool          `json:"bulky,omitempty" doc:"True if the value is omitted when objects are listed"`
	Members  []FieldSchema `json:"members,omitempty" nullable:"false" doc:"Fields of a nested object"`
}

// Fields converts descriptions of settings to their API form, from which a user interface can build input forms.
func Fields(fields schema.Fields) (out []FieldSchema) {
	for _, f := range fields {
		out = append(out, FieldSchema{
			Name: f.Path(), Flag: f.Flag(), Type: f.Kind, List: f.Items > 0, Group: f.Group, Help: f.Help, Unit: f.Unit,
			Default: f.Default, Min: f.Min, Max: f.Max, Values: f.Values, Ref: f.Ref, VOS: f.VOS,
			Required: f.Required, Secret: f.Secret, Bulky: f.Bulky, Members: Fields(f.Members),
			Label: f.Label, Example: f.Example, Level: f.Level, Roles: f.Roles, Except: f.Except, RefRole: f.RefRole, Inherit: f.Inherit,
			Captions: f.Captions, Format: f.Format,
		})
	}
	return out
}
