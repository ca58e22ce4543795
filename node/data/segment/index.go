package segment

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/bloom"
	"github.com/parquet-go/parquet-go/bloom/xxhash"
)

// An index is a Bloom filter of the numbers, IDs and names in one file. It is stored beside the file, so a search can
// skip the file with one small read, even if the file itself is in a bucket. It consists of pages with a checksum
// each, because a damaged filter would silently hide rows.
const (
	indexBits     = 16 // for each value; about 0.15 % of the files are read in vain
	indexPageData = 16 * bloom.BlockSize
	indexPage     = indexPageData + crc32.Size
)

// Index builds the index of the file.
func (f *File[T]) Index() ([]byte, error) {
	hashes := make([]uint64, 0, f.file.NumRows()*int64(len(f.format.indexed))/2)
	names := map[string]bool{}
	for _, c := range f.format.columns {
		add := func(page parquet.Page, _ int) {
			if dictionary := page.Dictionary(); dictionary != nil {
				page = dictionary.Page()
			}
			textAt := textsOf(page)
			for i := range int(page.NumValues()) {
				text := textAt(i)
				if len(text) == 0 || c.Type != Text && names[string(text)] {
					continue
				}
				if hashes = append(hashes, xxhash.Sum64(text)); c.Type != Text {
					names[string(text)] = true
					for element := range bytes.SplitSeq(text, []byte(",")) {
						hashes = append(hashes, xxhash.Sum64(element))
					}
				}
			}
		}
		for i := 0; i < len(f.Groups) && slices.Contains(f.format.indexed, c.Name); i++ {
			if err := f.eachPage(f.Groups[i], c.Name, add); err != nil {
				return nil, err
			}
		}
	}
	pages := uint64(1 + len(hashes)*indexBits/8/indexPageData)
	data := make([]byte, pages*indexPageData)
	for _, h := range hashes {
		bloom.MakeSplitBlockFilter(data[h%pages*indexPageData:][:indexPageData]).Insert(h)
	}
	index := make([]byte, 0, pages*indexPage)
	for page := range slices.Chunk(data, indexPageData) {
		index = binary.LittleEndian.AppendUint32(append(index, page...), pageSum(page, pages))
	}
	return index, nil
}

// Excludes reports whether an index proves that no row of its file meets all conditions. The error is [ErrDamaged] if
// the index must be built again.
func (f *Format[T]) Excludes(index io.ReaderAt, size int64, conditions []Condition) (bool, error) {
	pages, page := max(uint64(size/indexPage), 1), make([]byte, indexPage)
	for _, c := range conditions {
		absent := len(c.Equal) > 0 && !slices.ContainsFunc(c.Columns, func(name string) bool { return !slices.Contains(f.indexed, name) })
		for i := 0; i < len(c.Equal) && absent; i++ {
			h := xxhash.Sum64([]byte(c.Equal[i]))
			_, err := index.ReadAt(page, int64(h%pages*indexPage))
			if err != nil || pageSum(page[:indexPageData], pages) != binary.LittleEndian.Uint32(page[indexPageData:]) {
				return false, ErrDamaged
			}
			absent = !bloom.MakeSplitBlockFilter(page[:indexPageData]).Check(h)
		}
		if absent {
			return true, nil
		}
	}
	return false, nil
}

// pageSum includes the number of pages, so that a truncated index is detected.
func pageSum(page []byte, pages uint64) uint32 {
	return crc32.Update(uint32(pages), crc32.IEEETable, page)
}
