package schema

import "slices"

// Index finds the few settings of one kind of record that a request needs. Listing all settings of a record would cost more
// than the rest of the request.
type Index struct {
	required []uint16
	byKey    map[string][]uint16 // the settings that each top-level key of a patch can name
}

// Index returns the index for all settings of a kind of record.
func (fs Fields) Index() Index {
	x := Index{byKey: map[string][]uint16{}}
	for _, f := range fs {
		if f.Required {
			x.required = append(x.required, f.Number)
		}
		if x.byKey[f.Path()] = append(x.byKey[f.Path()], f.Number); f.Part.Name != "" {
			x.byKey[f.Part.Name] = append(x.byKey[f.Part.Name], f.Number)
		}
	}
	return x
}

// InUse returns the settings of a record that are set or required, and those that a patch names. The patch may be nil.
func (x Index) InUse(r Record, patch map[string]any) Fields {
	numbers := slices.Clip(x.required)
	for key := range patch {
		numbers = append(numbers, x.byKey[key]...)
	}
	fields, _ := InUse(r, r, numbers...)
	return fields
}
