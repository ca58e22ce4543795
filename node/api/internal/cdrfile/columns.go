package cdrfile

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/node/client"
	"tandem/node/client/cdrfield"
)

// source is what the cells of one line are taken from. It holds the API's CDR instead of the stored CDR, so that the
// file shows only what the user may see.
type source struct {
	cdr   reflect.Value // a client.CDR
	share reflect.Value // the client.Share for the reseller columns; invalid if there is none
}

func sourceOf(r *client.CDR, account string) source {
	return source{reflect.ValueOf(r).Elem(), reflect.Indirect(reflect.ValueOf(shareOf(r, account)))}
}

// cells has a function for each column of the CSV file.
var cells = describedCells()

func describedCells() (list []func(*source) string) {
	for _, c := range cdrfield.Columns(cdrfield.Export) {
		cell := cellAt(c.Field.Name)
		if fallback := fallbackOf(c.Field.Name); fallback != nil {
			own := cell
			cell = func(s *source) string { return cmp.Or(own(s), fallback(s)) }
		}
		list = append(list, cell)
	}
	return list
}

// fallbackOf returns what the column of a field shows if the field is empty, or nil if the cell stays empty.
func fallbackOf(field string) func(*source) string {
	switch field {
	case "caller", "callee":
		return cellAt("raw_" + field)
	case "mapping_gateway":
		return cellAt("source")
	case "area_name":
		return cellAt("rate.area")
	case "aggregate":
		return func(*source) string { return "1" }
	}
	return nil
}

// cellAt returns a function that formats the member of a CDR with a name such as "rate.price". The cell is empty if the
// CDR lacks an object on the way to the member.
func cellAt(name string) func(*source) string {
	name, ofShare := strings.CutPrefix(name, "resellers.")
	owner := reflect.TypeFor[client.CDR]()
	if ofShare {
		owner = reflect.TypeFor[client.Share]()
	}
	path, t := pathOf(owner, name)
	format := formatOf(t)
	return func(s *source) string {
		v := s.cdr
		if ofShare {
			v = s.share
		}
		for _, i := range path {
			if v = reflect.Indirect(v); !v.IsValid() {
				return ""
			}
			v = v.Field(i)
		}
		return format(v)
	}
}

// pathOf returns the positions of the struct fields that lead from t to a member, and the type of the member.
func pathOf(t reflect.Type, name string) (path []int, _ reflect.Type) {
	for member := range strings.SplitSeq(name, ".") {
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		i := slices.IndexFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			return strings.HasPrefix(f.Tag.Get("json")+",", member+",")
		})
		if i < 0 {
			panic("cdrfile: the API's CDR lacks the exported field " + name + ": make generate")
		}
		path, t = append(path, i), t.Field(i).Type
	}
	return path, t
}

// shareOf returns the share of the given account, or else of the topmost reseller. It returns nil if there is none.
func shareOf(r *client.CDR, account string) (share *client.Share) {
	for i := range r.Resellers {
		if share = &r.Resellers[i]; share.Account == account {
			break
		}
	}
	return share
}

// formatOf returns the function that formats the addressable values of a type. A whole number is empty if it is zero.
func formatOf(t reflect.Type) func(reflect.Value) string {
	switch reflect.Zero(t).Interface().(type) {
	case string:
		return reflect.Value.String
	case bool:
		return func(v reflect.Value) string { return strconv.FormatBool(v.Bool()) }
	case uint8, uint16, uint32, uint64:
		return func(v reflect.Value) string {
			if v.Uint() == 0 {
				return ""
			}
			return strconv.FormatUint(v.Uint(), 10)
		}
	case billing.Amount:
		return func(v reflect.Value) string { return billing.Amount(v.Int()).String() }
	case billing.Price:
		return func(v reflect.Value) string { return billing.Price(v.Int()).String() }
	case client.Seconds:
		return func(v reflect.Value) string {
			return strconv.FormatFloat(time.Duration(v.Int()).Seconds(), 'f', -1, 64)
		}
	case client.Time:
		return func(v reflect.Value) string { return v.Addr().Interface().(*client.Time).String() }
	case []client.PackageUse:
		return func(v reflect.Value) string { return client.PackagesText(*v.Addr().Interface().(*[]client.PackageUse)) }
	}
	panic("cdrfile: no CSV format for " + t.String())
}
