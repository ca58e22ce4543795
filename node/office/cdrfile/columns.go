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
	line  line
	zone  *time.Location
	cdr   reflect.Value // the line's client.CDR
	share reflect.Value // the client.Share for the reseller columns; invalid if there is none
}

// locate sets the fields cdr and share from the line.
func (s *source) locate(account string) {
	s.cdr, s.share = reflect.ValueOf(&s.line.CDR).Elem(), reflect.Indirect(reflect.ValueOf(shareOf(&s.line.CDR, account)))
}

// column is a column of a CSV file.
type column struct {
	name string
	cell func(*source) string
}

// exportColumns returns the columns that package cdrfield describes, or only those that a customer sees.
func exportColumns(forCustomer bool) (list []column) {
	for _, c := range cdrfield.Columns(cdrfield.Export) {
		if forCustomer && c.Field.ForCustomer(false, false) == cdrfield.Hidden {
			continue
		}
		cell := cellAt(c.Field.Name)
		if fallback := fallbackOf(c.Field.Name); fallback != nil {
			own := cell
			cell = func(s *source) string { return cmp.Or(own(s), fallback(s)) }
		}
		list = append(list, column{c.Name, cell})
	}
	return list
}

// journalColumns returns the columns of a [Journal]. Its own columns come first, so that new fields do not move them.
func journalColumns(forCustomer bool) []column {
	list := []column{{"entry", func(s *source) string { return s.line.Entry }}, {"booked", cellAt("booked")}}
	if forCustomer {
		list = append(list,
			column{"charged", func(s *source) string { return s.line.Charged.String() }},
			column{"charged_tax", func(s *source) string { return s.line.ChargedTax.String() }})
	}
	return append(list, exportColumns(forCustomer)...)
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
		return func(s *source) string {
			if s.line.Entry == entryReversal {
				return "-1"
			}
			return "1"
		}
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
		if t, ok := v.Addr().Interface().(*client.Time); ok && !t.IsZero() {
			return t.In(s.zone).Format(client.ZonedTime)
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
	case *float64:
		return func(v reflect.Value) string {
			if v.IsNil() {
				return ""
			}
			return strconv.FormatFloat(v.Elem().Float(), 'f', -1, 64)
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
		return func(reflect.Value) string { return "" } // cellAt formats a time that is set, because it knows the zone
	case []client.PackageUse:
		return func(v reflect.Value) string { return client.PackagesText(*v.Addr().Interface().(*[]client.PackageUse)) }
	}
	panic("cdrfile: no CSV format for " + t.String())
}
