// Package lists owns the sets of numbers and networks that operators maintain: number lists, number groups, imported
// number tables, areas and network lists.
//
// It reports whether a number or address is in a set, but never decides how a call is handled. Packages directory,
// fraud and calls query the sets through [State].
package lists

import (
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/numtable"
	"tandem/fsm/table"
)

const maxLists = 10_000 // applies to number lists and to number groups separately

// State holds the number lists, number groups, number tables, areas and network lists.
type State struct {
	env *core.Env

	lists        table.Table[string, NumberList]
	groups       table.Table[string, NumberGroup]
	numberTables table.Table[string, NumberTable]
	numberChunks table.Table[core.ChunkKey, numtable.Chunk]
	areas        table.Table[string, Area]
	networkLists table.Table[string, NetworkList]

	ix indexes
}

// indexes holds lookup structures that are built from the state's tables. They are rebuilt when a snapshot is loaded,
// so their content must not depend on the order in which the records were written.
type indexes struct {
	listed        int                   // total entries in all number lists and groups
	patterns      map[string]patterns   // by number list; only for lists that have any
	numberBytes   int                   // total size of all number tables
	areas         Claims                // areas by prefix
	regions       map[string]region     // North American areas by prefix
	nanpLengths   [nanpDigits + 1]int   // number of area prefixes that start with 1, by length
	numberImports core.Schedule[string] // timeouts of number imports, by table
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env) *State {
	s := &State{env: env}
	s.lists = core.AddStore(env, core.RecordNumberList, NumberListEntity, core.StoreRules[NumberList]{
		Limit: maxLists, ValidID: core.ValidName, Admit: s.admitNumberList, Release: s.releaseNumberList, Shared: true,
	})
	s.groups = core.AddStore(env, core.RecordNumberGroup, NumberGroupEntity, core.StoreRules[NumberGroup]{
		Limit: maxLists, ValidID: core.ValidName, Admit: s.admitNumberGroup, Release: s.releaseNumberGroup, Shared: true,
	})
	s.numberTables = core.AddStore(env, core.RecordNumberTable, NumberTableEntity, core.StoreRules[NumberTable]{
		Limit: maxNumberTables, ValidID: core.ValidName, Release: s.releaseNumberTable,
	})
	s.numberChunks = table.Add(&env.Tables, table.Shape[core.ChunkKey, numtable.Chunk]{
		Kind: core.RecordNumberChunk, Key: (*core.ChunkKey).Fields, Value: wireChunk, Order: core.ChunkKey.Compare,
	})
	s.areas = core.AddStore(env, core.RecordArea, AreaEntity, core.StoreRules[Area]{
		Limit: maxAreas, ValidID: core.ValidName, Admit: s.admitArea, Release: s.releaseArea,
	})
	s.networkLists = core.AddStore(env, core.RecordNetworkList, NetworkListEntity, core.StoreRules[NetworkList]{
		Limit: maxNetworkLists, ValidID: core.ValidName, Admit: admitNetworkList,
	})
	return s
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.ix = indexes{patterns: map[string]patterns{}, areas: Claims{}, regions: map[string]region{}, numberImports: core.NewSchedule(strings.Compare)}
	s.groups.Each(func(_ string, g *NumberGroup) { s.ix.listed += g.size() })
	s.lists.Each(func(_ string, l *NumberList) {
		s.ix.listed += len(l.Numbers)
		s.ix.setPatterns(l.Name, patternsOf(l))
	})
	s.areas.Each(func(_ string, a *Area) { s.ix.replaceArea(nil, a) })
	s.numberTables.Each(func(_ string, t *NumberTable) { s.scheduleNumberImport(t) })
	s.numberChunks.Each(func(_ core.ChunkKey, c *numtable.Chunk) { s.ix.numberBytes += len(*c) })
}

// Verify checks the loaded records for faults that would make Reindex or a command panic.
func (s *State) Verify() error {
	for _, id := range s.numberTables.Keys() {
		if err := s.verifyNumbers(s.numberTables.Get(id)); err != nil {
			return fmt.Errorf("number table %s: %w", id, err)
		}
	}
	return nil
}

// Expire processes the records that have expired or become due at the current log time. Each invocation does a bounded
// amount of work.
func (s *State) Expire(_ *core.Tx) { s.ix.numberImports.Expire(s.env, s.env.Now, s.expireNumberImport) }

// Bounds reports how much of each capacity limit is in use, such as the limit on listed numbers. It omits the limits on
// the number of configuration records.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{
		{Name: "area_prefix", Used: len(s.ix.areas), Most: maxAreaPrefixes},
		{Name: "listed_number", Used: s.ix.listed, Most: maxListed},
		{Name: "number_table_byte", Used: s.ix.numberBytes, Most: maxNumberBytes},
	}
}

// Reader returns a shallow copy of the state for read-only queries. The copy takes the log time from env, so one
// goroutine can run the same code as Apply at a different time. The copy must not be used to change records, and must
// not be kept after the query.
func (s *State) Reader(env *core.Env) *State {
	r := *s
	r.env = env
	return &r
}
