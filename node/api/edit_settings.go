package api

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// settingIndex finds the few settings of an entity that a request needs. Listing all settings of a record would cost more
// than the rest of the request.
type settingIndex struct {
	required []uint16
	byKey    map[string][]uint16 // the settings that each top-level key of a patch can name
}

func indexSettings(e *core.Entity) (x settingIndex) {
	x.byKey = map[string][]uint16{}
	for _, f := range e.Fields() {
		if f.Required {
			x.required = append(x.required, f.Number)
		}
		if x.byKey[f.Path()] = append(x.byKey[f.Path()], f.Number); f.Part.Name != "" {
			x.byKey[f.Part.Name] = append(x.byKey[f.Part.Name], f.Number)
		}
	}
	return x
}

// inUse returns the settings of a record that are set or required, and those that a patch names. The patch may be nil.
func (x settingIndex) inUse(r core.Record, patch map[string]any) schema.Fields {
	numbers := slices.Clip(x.required)
	for key := range patch {
		numbers = append(numbers, x.byKey[key]...)
	}
	fields, _ := schema.InUse(r, r, numbers...)
	return fields
}
