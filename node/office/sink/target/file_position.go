package target

import (
	"bufio"
	"context"
	"errors"
	"io/fs"
	"slices"

	"tandem/fsm/core"
)

// Newest implements [Keeper]. Collectors remove the files, so only the last record is known.
func (f *files) Newest(_ context.Context, from, to uint64) (Mark, error) {
	if f.at.Last < from || f.at.Last > to {
		return Mark{}, nil
	}
	return Mark{ID: f.at.Last, Booked: f.at.Booked, Call: f.at.Call}, nil
}

// unwritten leaves out the records that have been written before.
func (f *files) unwritten(records []Record) ([]Record, error) {
	n := 0
	for n < len(records) && records[n].id() <= f.at.Last {
		n++
	}
	if n == 0 || !f.rolledBack() {
		return records[n:], nil
	}
	absent, hours := map[string]bool{}, map[string]bool{}
	lines := make([]string, len(records))
	for i := range n {
		line, err := f.format.appendLine(nil, &records[i])
		if err != nil {
			return nil, err
		}
		lines[i] = string(line[:len(line)-1])
		absent[lines[i]], hours[hourOf(&records[i]).Format(hourLayout)] = true, true
	}
	for hour := range hours {
		names, _ := fs.Glob(f.dir.FS(), hour+"*") // the pattern is valid
		for _, name := range names {
			if err := f.tickOff(name, absent); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
	}
	var rest []Record
	for i, r := range records {
		if i >= n || absent[lines[i]] {
			rest = append(rest, r)
		}
	}
	return rest, nil
}

// rolledBack reports whether the cluster has been rolled back since the last record was written.
func (f *files) rolledBack() bool {
	own := slices.IndexFunc(f.branches, func(b core.Branch) bool { return b.ID == f.at.Branch })
	return slices.ContainsFunc(f.branches[own+1:], func(b core.Branch) bool { return b.Cause == core.BranchRollback })
}

// tickOff removes the lines of a file from a set.
func (f *files) tickOff(name string, lines map[string]bool) error {
	file, err := f.dir.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	var read int64
	scanner := bufio.NewScanner(file)
	for scanner.Scan() {
		if read += int64(len(scanner.Bytes())) + 1; name == f.at.Name+partSuffix && read > f.at.Size {
			break // a crash has left this line, and it will be overwritten
		}
		delete(lines, scanner.Text())
	}
	return scanner.Err()
}
