package chaos_test

import (
	"math"
	"reflect"
	"sort"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
)

// TestExtremeValuesSwarm gives the numbers and lists of random commands their largest or smallest value. Apply must not
// panic, and everything that it derives must fit into its field.
func TestExtremeValuesSwarm(t *testing.T) {
	replayChanged(t, func(a *alone, _ uint64, e *fsm.Entry) {
		// Most of the initial configuration stays as it is, because otherwise few calls would be accepted.
		if cmd := &e.Commands[0]; cmd.Origin.Seq > 1 && a.rng.IntN(4) == 0 && (cmd.Body.Kind() != core.KindPut || a.rng.IntN(8) == 0) {
			cmd.Body = withExtreme(a, cmd.Body)
		}
	})
}

// withExtreme changes one number or list of a command, as far as the result can get into the log.
func withExtreme(a *alone, body core.Body) core.Body {
	if c, ok := body.(*fsm.Change); ok {
		_, inner, _ := fsm.DecodeBody(c.Do)
		c.Do, _ = fsm.AppendBody(nil, "", withExtreme(a, inner))
		return c
	}
	fields, original := numbersAndLists(reflect.ValueOf(body)), reencoded(body)
	if len(fields) == 0 {
		return body
	}
	// largest sets the highest value up to limit that the encoding accepts.
	largest := func(limit int, set func(int)) {
		set(sort.Search(limit, func(n int) bool {
			set(n + 1)
			return reencoded(body) == nil
		}))
	}
	switch f := oneOf(a, fields...); {
	case a.rng.IntN(5) == 0:
		f.SetZero()
	case f.CanInt():
		f.SetInt(oneOf[int64](a, math.MaxInt64, math.MinInt64, math.MaxInt64>>12, -1) >> (64 - f.Type().Bits()))
	case f.CanUint() && f.Type().Bits() == 64:
		f.SetUint(math.MaxUint64)
	case f.CanUint():
		largest(1<<f.Type().Bits()-1, func(n int) { f.SetUint(uint64(n)) })
	default:
		const longest = 4096
		long := reflect.MakeSlice(f.Type(), longest, longest)
		for i := 0; i < longest && f.Len() > 0; i++ {
			long.Index(i).Set(f.Index(i % f.Len()))
		}
		largest(longest, func(n int) { f.Set(long.Slice(0, n)) })
	}
	if changed := reencoded(body); changed != nil {
		return changed
	}
	return original
}

// reencoded returns a command as a replica would read it from the log, or nil if it cannot get into the log.
func reencoded(body core.Body) core.Body {
	const envelope = 1024
	encoded, err := fsm.AppendBody(nil, "", body)
	if err == nil && len(encoded) <= wire.MaxCommand-envelope {
		if _, body, err = fsm.DecodeBody(encoded); err == nil {
			return body
		}
	}
	return nil
}

// numbersAndLists returns the exported numbers and lists in a value, including those in the first element of each list.
func numbersAndLists(v reflect.Value) (found []reflect.Value) {
	switch k := v.Kind(); {
	case k == reflect.Pointer || k == reflect.Interface:
		return numbersAndLists(v.Elem())
	case k == reflect.Struct:
		for _, f := range v.Fields() {
			found = append(found, numbersAndLists(f)...)
		}
	case !v.CanSet():
	case k == reflect.Slice && v.Len() > 0:
		return append(numbersAndLists(v.Index(0)), v)
	case k == reflect.Slice || v.CanInt() || v.CanUint():
		return append(found, v)
	}
	return found
}
