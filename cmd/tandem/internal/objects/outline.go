package objects

import (
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/monitor"
)

// outline holds what all objects of an entity have in common. Listing all settings again for each object would cost more than
// applying the object.
type outline struct {
	index      schema.Index
	refs       schema.Fields // the settings that refer to other objects
	blockLists []string      // the names of the settings that list what is blocked, such as deny_callee
	secrets    []place
}

var outlines = outlineAll()

func outlineAll() (all [core.SubjectKinds]outline) {
	for _, e := range fsm.Entities() {
		fields := e.Fields()
		o := outline{index: fields.Index(), refs: fields.Where(func(f *schema.Field) bool { return f.Ref != "" })}
		_, hasURLs := e.New("").(core.URLRecord)
		for _, f := range fields {
			if url := hasURLs && (f.Name == "url" || f.Name == "directory" || f.Name == "steps"); url || f.Secret {
				o.secrets = append(o.secrets, place{setting: f.Name, url: url})
			}
			if access.ListsBlocks(e.Kind, f) {
				o.blockLists = append(o.blockLists, f.Name)
			}
		}
		all[e.Kind] = o
	}
	return all
}

// outlineOf returns the outline of an entity, which the caller must not change.
func outlineOf(e *core.Entity) outline { return outlines[e.Kind] }

// builtIn returns the settings of the objects of an entity that a new cluster has, such as the first fraud rules, by ID.
func builtIn(e *core.Entity) map[string]schema.Fields {
	all := map[string]schema.Fields{}
	for _, r := range fsm.New(fsm.Config{}).Records(e, "", client.MaxBatch) {
		all[r.Subject().ID] = schema.Of(r)
	}
	if e.Kind == core.SubjectAlarmRule { // the leader adds them
		for _, r := range monitor.ReadyRules() {
			all[r.ID] = schema.Of(&r)
		}
	}
	return all
}

// namedIn returns blank settings of an entity, which include those that a patch names.
func namedIn(e *core.Entity, patch map[string]any) schema.Fields {
	return outlineOf(e).index.InUse(e.New(""), patch)
}

// valueOf returns the value that a patch gives to a setting, or nil.
func valueOf(patch map[string]any, f *schema.Field) any {
	if part, nested := patch[f.Part.Name].(map[string]any); nested {
		return part[f.Name]
	}
	return patch[f.Path()]
}
